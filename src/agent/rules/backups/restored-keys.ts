/** The keys that a restore would bring back, and the calls with which an operator's command learns about them. Pure. */
import { plural } from "#lib/plural.ts";
import type { MemberIds } from "../machine-status.ts";
import type { AppliedPieces, BackupOrigin } from "../recovery/recovery-request.ts";

/** A moment in the backups. */
export interface BackupState {
  /** The name of the full backup. */
  readonly name: string;
  readonly origin?: BackupOrigin | undefined;
  /** Without it, the full backup is used as it is. */
  readonly reach?: AppliedPieces | undefined;
}

export interface KeyGroup {
  readonly count: number;
  /** The size of the keys and their values. */
  readonly bytes: number;
  /** The first few keys, decoded as UTF-8 and shortened. */
  readonly examples: readonly string[];
}

export const EXAMPLES_MAX = 3;

export interface PreviewOrder extends BackupState {
  /** Set to compare the backup with the machine's own data. `member` is set while the member runs. */
  readonly present?: { readonly member?: MemberIds | undefined } | undefined;
}

/** How the present data differs from a backup. */
export interface Differences {
  /** The backup's keys with a lease that are gone now, or have another lease. */
  readonly releasedKeys: Omit<KeyGroup, "bytes">;
  /** Such as `user app` and `role reader`. */
  readonly changedUsers: Omit<KeyGroup, "bytes">;
  readonly usersEnabled: { readonly now: boolean; readonly inBackup: boolean };
}

export interface LeaseSummary {
  /** The applications' keys that have a lease, such as locks. */
  readonly leasedKeys: Omit<KeyGroup, "bytes">;
  /** The number of leases whose TTL is in none of the backups, and so has been guessed. */
  readonly guessedLeases: number;
  /** Undefined if the present data was not asked for, or cannot be read at the moment. */
  readonly differences?: Differences | undefined;
}

/** Announces guessed TTLs, in a sentence without its full stop. */
export function explainGuesses(guessedLeases: number): string {
  return `the backups lack the TTL of ${plural(guessedLeases, "lease")}, so quorate uses a minute for a lease that had ended by the time it was looked up, and an hour if the lookup failed`;
}

/**
 * What has become of a key of the backup, during the restore of a prefix:
 * - `unread`: it has not been compared with the cluster yet.
 * - `missing`, `changed`, `equal`: the cluster lacks it, has another value, or has the same value.
 * - `leased`: it had a lease or has one now. It is skipped, because a lock must not return to its former holder.
 * - `internal`: it belongs to quorate, and is skipped.
 * - `restored`: it has been written.
 * - `conflict`: it was not written, because somebody has changed it since the comparison.
 * - `oversized`: it was not written, because the member rejects even a transaction with only this key.
 */
export const KEY_STATES = [
  "unread",
  "missing",
  "changed",
  "equal",
  "leased",
  "internal",
  "restored",
  "conflict",
  "oversized",
] as const;
export type KeyState = (typeof KEY_STATES)[number];
export type KeySummary = Readonly<Record<KeyState, KeyGroup>>;

/**
 * One step of the restore of a prefix. `compare` and `write` only work for a few seconds, and the command repeats them
 * until they are done. It can therefore show their progress, and nothing goes on without it.
 */
export type PrefixStep =
  | { readonly type: "fetch"; readonly backup: BackupState; readonly prefix: string }
  | { readonly type: "compare"; readonly member: MemberIds }
  | { readonly type: "write"; readonly member: MemberIds; readonly overwrites: boolean };

export interface PrefixOrder {
  /** 32 random hex digits, which are the same for all steps of one restore. */
  readonly id: string;
  readonly step: PrefixStep;
}

/** Returns the states of the keys that a restore writes. */
export function listWrittenStates(overwrites: boolean): readonly KeyState[] {
  return overwrites ? ["missing", "changed"] : ["missing"];
}

/** Adds up the keys that have one of these states. */
export function sumKeys(keys: KeySummary, states: readonly KeyState[]): Omit<KeyGroup, "examples"> {
  const sum = (field: "count" | "bytes"): number =>
    states.reduce((total, state) => total + keys[state][field], 0);
  return { count: sum("count"), bytes: sum("bytes") };
}
