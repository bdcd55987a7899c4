/** `quorate restore`: brings back one prefix, takes a cluster back to a backup, or fills it from another cluster's. */
import { isAbsolute } from "node:path";
import type { BackupOrigin } from "#agent/rules/recovery/recovery-request.ts";
import { isRemote, locationFlag, REVISION_FLAG } from "#backup/backup-flags.ts";
import { deriveBackupKeys } from "#backup/backup-format.ts";
import { defineCommand } from "#cli/support/command.ts";
import { resolveJoinUrl } from "#cli/support/open-signed-token.ts";
import { readJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { UsageError } from "#lib/errors.ts";
import { boolean, text, withoutVariable } from "#lib/flags/flags.ts";
import { parseTarget } from "../support/parse-target.ts";
import { RECOVERY_FLAGS, runPrefixRestore, runRecovery } from "../support/run-recovery.ts";

const HELP = `quorate restore: bring keys back, or take a cluster back to an earlier moment

Usage: quorate restore --prefix PREFIX --time TIME [--overwrite] [--yes] [FLAGS]
       quorate restore --time TIME|latest [--yes] [FLAGS]

Shows you a plan, and waits for you to confirm it. Instead of a TIME, you can give a --revision.

With --prefix, the command brings back the keys that began with PREFIX at TIME, while the cluster
keeps serving. It only creates keys that are missing, unless you add --overwrite. It never deletes a
key, and it skips keys with a lease, such as locks.

Without --prefix, the command stops the members, backs up their current state, and starts a new
cluster with the keys that it had at TIME. That works on a healthy cluster as well as on a broken
one. The new cluster lacks every later write, but the old data is moved aside, not deleted.
If users are enabled, they stay as they are now, and a key with a lease only comes back if it still
has that lease.

TIME is a time with its zone, such as 2026-01-31T08:09:00Z, or an age, such as '10m ago'. To see how
far back you can go, run \`quorate backup list\`. "latest" is only a few seconds old, so it includes
a mistake that has just been made.

With --from-cluster, the command fills this cluster from the backups of another one. It only reads
those backups, and never contacts the other cluster or its discovery service.

Exit codes: 0 the restore is done, 1 the restore stopped or failed, 2 bad usage.
`;

export const restore = defineCommand({
  flags: {
    Source: {
      time: withoutVariable(text("go back to this moment; required without --revision", "", "TIME|latest")),
      revision: REVISION_FLAG,
      "backup-from": withoutVariable(
        locationFlag(
          "where the machines find the backups; defaults to their own QUORATE_BACKUP_TO or --backup-to",
        ),
      ),
      "from-cluster": text("join URL of another cluster whose backups to restore", "", "JOIN_URL"),
      "skip-backup": withoutVariable(boolean("do not back up the current state first")),
      "users-from-backup": withoutVariable(
        boolean("take the backup's users and roles, even if that turns users off"),
      ),
      "leases-from-backup": withoutVariable(
        boolean("also bring back keys that have lost their lease, such as released locks"),
      ),
    },
    "Only some keys": {
      prefix: withoutVariable({
        ...text("only bring back the keys that begin with this, and stop no member", "", "PREFIX"),
        isVerbatim: true,
        acceptsEmpty: true,
      }),
      overwrite: withoutVariable(boolean("with --prefix, also reset the keys that have another value now")),
    },
    ...RECOVERY_FLAGS,
  },
  help: HELP,
  examples: [
    "# Bring back keys that were deleted a few minutes ago\nquorate restore --prefix /app/ --time '10m ago'",
    "# Take the whole cluster back to before a mistake at ten past eight\nquorate restore --time 2026-01-31T08:09:00Z",
    "# Fill a new cluster from the backups of another\nQUORATE_FROM_CLUSTER=$OLD_JOIN_URL quorate restore --time latest --backup-from s3://backups/etcd",
  ],
  run(values, _args, { typed }) {
    checkPrefixFlags(values.prefix, typed);
    const target = parseTarget("--time", values.time, values.revision);
    const origin = parseOrigin(values.backupFrom, values.fromCluster, resolveJoinUrl(values));
    const { prefix, overwrite: overwrites } = values;
    if (prefix !== "") return runPrefixRestore(values, { ...target, origin, prefix, overwrites });
    const { skipBackup: skipsBackup, usersFromBackup, leasesFromBackup } = values;
    return runRecovery(values, { ...target, origin, skipsBackup, usersFromBackup, leasesFromBackup });
  },
});

/** These flags only apply if the restore starts a new cluster. */
const WHOLE_CLUSTER_FLAGS = [
  "skip-backup",
  "users-from-backup",
  "leases-from-backup",
  "gone",
  "size",
  "wait",
];

function checkPrefixFlags(prefix: string, typed: ReadonlySet<string>): void {
  // An unset variable in `--prefix "$PREFIX"` must not turn the command into a restore of the whole cluster.
  if (typed.has("prefix") && prefix === "")
    throw new UsageError("--prefix is empty", {
      advice: "set it to the start of the keys that you want back, such as /app/",
    });
  // Node has already replaced the invalid bytes with this character, so the prefix would match nothing.
  if (prefix.includes("\uFFFD"))
    throw new UsageError("--prefix is not valid UTF-8", {
      advice: "shorten it to the part before its first invalid byte",
    });
  if (typed.has("overwrite") && prefix === "")
    throw new UsageError("--overwrite needs --prefix", {
      advice: "add --prefix with the start of the keys to reset",
    });
  const other = WHOLE_CLUSTER_FLAGS.find((flag) => typed.has(flag));
  if (other !== undefined && prefix !== "")
    throw new UsageError(`--${other} and --prefix cannot be used together`, {
      advice: `leave out --${other}, which only applies to a restore of the whole cluster`,
    });
}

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
