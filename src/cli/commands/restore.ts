/** `quorate restore`: takes a cluster back to a backup, or fills it from another cluster's. */
import { isAbsolute } from "node:path";
import { deriveBackupKeys } from "#agent/backup/backup-format.ts";
import type { BackupOrigin } from "#agent/rules/recovery/recovery-request.ts";
import { readJoinUrl } from "#client/signed/join-url.ts";
import { UsageError } from "#lib/errors.ts";
import { destinationFlag, isRemote } from "#lib/flags/backup-flags.ts";
import { boolean, text, withoutVariable } from "#lib/flags/flags.ts";
import { defineCommand } from "../support/command.ts";
import { resolveJoinUrl } from "../support/open-signed-token.ts";
import { parseTarget, REVISION_FLAG } from "../support/restore-target-flags.ts";
import { RECOVERY_FLAGS, runRecovery } from "../support/run-recovery.ts";

const HELP = `quorate restore: take a cluster back to an earlier moment

Usage: quorate restore --time TIME|latest [--yes] [FLAGS]
       quorate restore --revision N [--yes] [FLAGS]

Shows you a plan, and waits for you to confirm it. The command then stops the members, backs up
their current state, and starts a new cluster with the keys that it had at TIME, or at revision N.
It works on a healthy cluster as well as on a broken one. The new cluster lacks every later write,
but the old data is moved aside, not deleted.

TIME is a time with its zone, such as 2026-01-31T08:09:00Z, or an age, such as '10m ago'. To see how
far back you can go, run \`quorate backup list\`. "latest" is only a few seconds old, so it includes
a mistake that has just been made.

With --from-cluster, the command fills this cluster from the backups of another one. It only reads
those backups, and never contacts the other cluster or its discovery service.

Exit codes: 0 the cluster accepts writes, 1 the restore stopped or failed, 2 bad usage.
`;

export const restore = defineCommand({
  flags: {
    Source: {
      time: withoutVariable(text("go back to this moment; required without --revision", "", "TIME|latest")),
      revision: REVISION_FLAG,
      "backup-from": withoutVariable(
        destinationFlag(
          "where the machines find the backups; defaults to their own QUORATE_BACKUP_TO or --backup-to",
        ),
      ),
      "from-cluster": text("join URL of another cluster whose backups to restore", "", "JOIN_URL"),
      "skip-backup": withoutVariable(boolean("do not back up the current state first")),
    },
    ...RECOVERY_FLAGS,
  },
  help: HELP,
  examples: [
    "# Undo a mistake that was made a few minutes ago\nquorate restore --time '10m ago'",
    "# Undo a mistake that was made at ten past eight\nquorate restore --time 2026-01-31T08:09:00Z",
    "# Fill a new cluster from the backups of another\nQUORATE_FROM_CLUSTER=$OLD_JOIN_URL quorate restore --time latest --backup-from s3://backups/etcd",
  ],
  run(values) {
    const target = parseTarget("--time", values.time, values.revision);
    const origin = parseOrigin(values.backupFrom, values.fromCluster, resolveJoinUrl(values));
    return runRecovery(values, { ...target, origin, skipsBackup: values.skipBackup });
  },
});

function parseOrigin(location: string, otherJoinUrl: string, ownJoinUrl: string): BackupOrigin | undefined {
  if (location !== "" && !isRemote(location) && !isAbsolute(location))
    throw new UsageError(`--backup-from ${location} is a relative path`, {
      advice: "give the absolute path on the cluster's machines",
    });
  const origin = location === "" ? undefined : { location };
  if (otherJoinUrl === "") return origin;
  const { key, url } = readJoinUrl(otherJoinUrl);
  if (key === undefined)
    throw new UsageError(`--from-cluster ${url} is an open token, which has no backups`, {
      advice: "set it to that cluster's join URL",
    });
  // The join URL in the environment may still be the source cluster's, and the restore would then overwrite the source.
  if (key.token === readJoinUrl(ownJoinUrl).key?.token)
    throw new UsageError("--from-cluster and --join-url name the same cluster", {
      advice: "set --join-url to the join URL of the cluster to fill, or leave out --from-cluster",
    });
  return { ...origin, keys: deriveBackupKeys(key) };
}
