/** Explains why a member could not provide a snapshot. */
import { toProblem } from "#lib/errors.ts";
import { EtcdError } from "#wire/etcd/etcd-error.ts";
import { BackupError } from "../rules/backups/backup-error.ts";

export function explainSnapshotError(cause: unknown): BackupError {
  const { problem, advice } = toProblem(cause);
  const isDenied = cause instanceof EtcdError && /permission denied|user name is empty/.test(cause.message);
  return new BackupError("take a snapshot", problem, {
    advice: isDenied ? "set ETCDCTL_USER or ETCDCTL_CERT to a user with the root role" : advice,
    cause,
  });
}
