/** The options of `quorate recover` and `quorate restore`, and the order that the chosen machine receives. Pure. */
import { formatTime } from "#lib/format-time.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import type { Reach } from "../backups/pieces.ts";
import type { Contact } from "../contact.ts";
import type { ClusterMembers } from "../machine-status.ts";

export const USERS_FLAG = "--users-from-backup";
export const LEASES_FLAG = "--leases-from-backup";

export interface RecoveryRequest {
  /** The names or IDs of the members that the operator has declared gone. */
  readonly gone: readonly string[];
  /** `NAME` or `NAME/aside-…`: the data to recover from, instead of the newest. */
  readonly from?: string | undefined;
  /** Set for a restore. See `RestoreTarget` for both. */
  readonly time?: RestoreTarget["time"] | undefined;
  readonly revision?: number | undefined;
  /** Where a restore finds its backups, if they are not the cluster's own in `--backup-to`. */
  readonly origin?: BackupOrigin | undefined;
  /** Restores without backing up the present state first. */
  readonly skipsBackup?: boolean | undefined;
  /** These two give a restore the backup's users and leases, whatever the cluster has now. */
  readonly usersFromBackup?: boolean | undefined;
  readonly leasesFromBackup?: boolean | undefined;
  /** Overrides the token's size. */
  readonly size?: number | undefined;
  /** The token's last report. It can make a plan more careful, but never chooses the data. */
  readonly report?: ReportHint | undefined;
}

/** The state to go back to. */
export interface RestoreTarget {
  /** In milliseconds since 1970. It is "latest" if `revision` is set, because a request without a time is a recovery. */
  readonly time: number | "latest";
  readonly revision?: number | undefined;
}

/** Returns the target of a restore, or undefined for a recovery. */
export function getTarget({
  time,
  revision,
}: Pick<RecoveryRequest, "time" | "revision">): RestoreTarget | undefined {
  return time === undefined ? undefined : { time, revision };
}

export interface BackupOrigin {
  /** A directory, `s3://BUCKET/PREFIX` or `rclone:REMOTE:PATH`. The default is each machine's `--backup-to`. */
  readonly location?: string | undefined;
  /** Another cluster's keys for its backups, in hex. Its secret stays with the operator. */
  readonly keys?: { readonly token: string; readonly name: string; readonly content: string } | undefined;
}

export interface ReportHint extends ClusterMembers {
  readonly generation: number;
  readonly size: number;
  readonly replaces?: readonly string[] | undefined;
}

/** Names data on one machine. With neither `folder` nor `backup`, it is the member's current data. */
export interface SourceId {
  readonly instance: string;
  readonly folder?: string | undefined;
  readonly backup?: string | undefined;
}

/** The last revision to apply, and the size of the pieces up to there. */
export type AppliedPieces = Pick<Reach, "revision" | "bytes">;

/** How a restore uses the chosen machine's present data. */
export interface Carryover {
  /**
   * Whose users and roles the new cluster gets. The present ones only count if they are enabled, and with `fallback`
   * only if the backup's are not.
   */
  readonly users: "present" | "fallback" | "backup";
  /** Whether a key with a lease only comes back if it has that same lease now. */
  readonly checksLeases: boolean;
}

/** The plan that the operator has accepted. The chosen machine plans again, and stops if it comes to another result. */
export interface RecoveryOrder {
  /** The attempt's ID. */
  readonly id: string;
  readonly generation: number;
  readonly request: RecoveryRequest;
  readonly source: SourceId;
  /** The time of the backup that a restore has chosen, in milliseconds since 1970. */
  readonly backupTime?: number | undefined;
  /** Set if pieces are applied to the backup. */
  readonly reach?: AppliedPieces | undefined;
  readonly carryover?: Carryover | undefined;
  /** Whether the plan has promised that nothing is lost. */
  readonly isLossless: boolean;
  /** The IDs of all clusters that the plan knew. */
  readonly replaces: readonly string[];
  /** The machines to freeze, including the chosen one. */
  readonly machines: readonly (Contact & { readonly instance: string })[];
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
