/** The options of `quorate recover` and `quorate restore`, and the order that the chosen machine receives. Pure. */

import * as v from "valibot";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import type { InferReadonly } from "#lib/schema.ts";
import { formatTime } from "#lib/time/format-time.ts";
import { CONTACT } from "../contact.ts";
import { CLUSTER } from "../machine-status.ts";
import {
  ASIDE_FOLDER,
  ATTEMPT_ID,
  BACKUP_NAME,
  CAPPED_GENERATION,
  COUNT,
  defineList,
  definePattern,
  GENERATION,
  ID,
  IDS,
  KEY,
  NAME,
  SIZE,
  TIME,
} from "../schemas.ts";

export const USERS_FLAG = "--users-from-backup";
export const LEASES_FLAG = "--leases-from-backup";

/** The state to go back to. */
export const RESTORE_TARGET = v.object({
  /** In milliseconds since 1970. It is "latest" if `revision` is set, because a request without a time is a recovery. */
  time: v.union([TIME, v.literal("latest")]),
  revision: v.optional(COUNT),
});
export type RestoreTarget = InferReadonly<typeof RESTORE_TARGET>;

export const BACKUP_ORIGIN = v.object({
  /** A directory, `s3://BUCKET/PREFIX` or `rclone:REMOTE:PATH`. The default is each machine's `--backup-to`. */
  location: v.optional(NAME),
  /** Another cluster's keys for its backups, in hex. Its secret stays with the operator. */
  keys: v.optional(v.object({ token: definePattern(/^[0-9a-f]{48}$/), name: KEY, content: KEY })),
});
export type BackupOrigin = InferReadonly<typeof BACKUP_ORIGIN>;

const REPORT_HINT = v.object({
  ...CLUSTER.entries,
  generation: CAPPED_GENERATION,
  size: SIZE,
  replaces: v.optional(IDS),
});
export type ReportHint = InferReadonly<typeof REPORT_HINT>;

const RECOVERY_REQUEST = v.object({
  /** The names or IDs of the members that the operator has declared gone. */
  gone: defineList(NAME),
  /** `NAME` or `NAME/aside-…`: the data to recover from, instead of the newest. */
  from: v.optional(NAME),
  /** Set for a restore. See `RestoreTarget` for both. */
  time: v.optional(RESTORE_TARGET.entries.time),
  revision: v.optional(COUNT),
  /** Where a restore finds its backups, if they are not the cluster's own in `--backup-to`. */
  origin: v.optional(BACKUP_ORIGIN),
  /** Restores without backing up the present state first. */
  skipsBackup: v.optional(v.boolean()),
  /** These two give a restore the backup's users and leases, whatever the cluster has now. */
  usersFromBackup: v.optional(v.boolean()),
  leasesFromBackup: v.optional(v.boolean()),
  /** Overrides the token's size. */
  size: v.optional(SIZE),
  /** The token's last report. It can make a plan more careful, but never chooses the data. */
  report: v.optional(REPORT_HINT),
});
export type RecoveryRequest = InferReadonly<typeof RECOVERY_REQUEST>;

/** Names data on one machine. With neither `folder` nor `backup`, it is the member's current data. */
const SOURCE_ID = v.object({
  instance: ID,
  folder: v.optional(ASIDE_FOLDER),
  backup: v.optional(BACKUP_NAME),
});
export type SourceId = InferReadonly<typeof SOURCE_ID>;

/** The last revision to apply, and the size of the pieces up to there. */
export const APPLIED_PIECES = v.object({ revision: COUNT, bytes: COUNT });
export type AppliedPieces = InferReadonly<typeof APPLIED_PIECES>;

/** How a restore uses the chosen machine's present data. */
const CARRYOVER = v.object({
  /**
   * Whose users and roles the new cluster gets. The present ones only count if they are enabled, and with `fallback`
   * only if the backup's are not.
   */
  users: v.picklist(["present", "fallback", "backup"]),
  /** Whether a key with a lease only comes back if it has that same lease now. */
  checksLeases: v.boolean(),
});
export type Carryover = InferReadonly<typeof CARRYOVER>;

/** The plan that the operator has accepted. The chosen machine plans again, and stops if it comes to another result. */
export const RECOVERY_ORDER = v.object({
  /** The attempt's ID. */
  id: ATTEMPT_ID,
  generation: GENERATION,
  request: RECOVERY_REQUEST,
  source: SOURCE_ID,
  /** The time of the backup that a restore has chosen, in milliseconds since 1970. */
  backupTime: v.optional(TIME),
  /** Set if pieces are applied to the backup. */
  reach: v.optional(APPLIED_PIECES),
  carryover: v.optional(CARRYOVER),
  /** Whether the plan has promised that nothing is lost. */
  isLossless: v.boolean(),
  /** The IDs of all clusters that the plan knew. */
  replaces: IDS,
  /** The machines to freeze, including the chosen one. */
  machines: defineList(v.object({ ...CONTACT.entries, instance: ID })),
});
export type RecoveryOrder = InferReadonly<typeof RECOVERY_ORDER>;

/** Returns the target of a restore, or undefined for a recovery. */
export function getTarget({
  time,
  revision,
}: Pick<RecoveryRequest, "time" | "revision">): RestoreTarget | undefined {
  return time === undefined ? undefined : { time, revision };
}

/** Formats the command line of a request. Two requests with the same text select the same data. */
export function formatCommand({
  from,
  time,
  revision,
  origin,
  usersFromBackup,
  leasesFromBackup,
}: Omit<RecoveryRequest, "gone">): string {
  if (time === undefined) return from === undefined ? "recover" : `recover --from ${quoteForShell(from)}`;
  // Leave out the values of these flags. They are private, and this text is not.
  const cluster = origin?.keys === undefined ? "" : " --from-cluster …";
  const location = origin?.location === undefined ? "" : " --backup-from …";
  const flags = `${usersFromBackup ? ` ${USERS_FLAG}` : ""}${leasesFromBackup ? ` ${LEASES_FLAG}` : ""}`;
  return `restore ${formatTarget({ time, revision }, "--time")}${cluster}${location}${flags}`;
}

/** Formats a target as a command's flag. @param flag That command's flag for a time. */
export function formatTarget({ time, revision }: RestoreTarget, flag: string): string {
  if (revision !== undefined) return `--revision ${quoteForShell(revision)}`;
  return `${flag} ${time === "latest" ? time : formatTime(time)}`;
}

/** The command that chooses the order's data again, even after more backups have been taken. */
export function formatExactCommand({ request, backupTime, reach }: RecoveryOrder): string {
  return formatCommand({ ...request, time: backupTime ?? request.time, revision: reach?.revision });
}
