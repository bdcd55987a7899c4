/** The keys that a restore would bring back, and the calls with which an operator's command learns about them. Pure. */

import * as v from "valibot";
import { plural } from "#lib/plural.ts";
import type { InferReadonly } from "#lib/schema.ts";
import { MEMBER_IDS } from "../machine-status.ts";
import { APPLIED_PIECES, BACKUP_ORIGIN } from "../recovery/recovery-request.ts";
import { ATTEMPT_ID, BACKUP_NAME, COUNT, defineList, NAME } from "../schemas.ts";

/** A moment in the backups. */
const BACKUP_STATE = v.object({
  /** The name of the full backup. */
  name: BACKUP_NAME,
  origin: v.optional(BACKUP_ORIGIN),
  /** Without it, the full backup is used as it is. */
  reach: v.optional(APPLIED_PIECES),
});
export type BackupState = InferReadonly<typeof BACKUP_STATE>;

export const PREVIEW_ORDER = v.object({
  ...BACKUP_STATE.entries,
  /** Set to compare the backup with the machine's own data. `member` is set while the member runs. */
  present: v.optional(v.object({ member: v.optional(MEMBER_IDS) })),
});
export type PreviewOrder = InferReadonly<typeof PREVIEW_ORDER>;

export const EXAMPLES_MAX = 3;

const KEY_GROUP = v.object({
  count: COUNT,
  /** The first few keys, decoded as UTF-8 and shortened. */
  examples: defineList(NAME, EXAMPLES_MAX),
  /** The size of the keys and their values. */
  bytes: COUNT,
});
export type KeyGroup = InferReadonly<typeof KEY_GROUP>;

const KEY_COUNT = v.omit(KEY_GROUP, ["bytes"]);

/** How the present data differs from a backup. */
const DIFFERENCES = v.object({
  /** The backup's keys with a lease that are gone now, or have another lease. */
  releasedKeys: KEY_COUNT,
  /** Such as `user app` and `role reader`. */
  changedUsers: KEY_COUNT,
  usersEnabled: v.object({ now: v.boolean(), inBackup: v.boolean() }),
});
export type Differences = InferReadonly<typeof DIFFERENCES>;

export const LEASE_SUMMARY = v.object({
  /** The applications' keys that have a lease, such as locks. */
  leasedKeys: KEY_COUNT,
  /** The number of leases whose TTL is in none of the backups, and so has been guessed. */
  guessedLeases: COUNT,
  /** Undefined if the present data was not asked for, or cannot be read at the moment. */
  differences: v.optional(DIFFERENCES),
});
export type LeaseSummary = InferReadonly<typeof LEASE_SUMMARY>;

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

export const KEY_SUMMARY = v.object(v.entriesFromList(KEY_STATES, KEY_GROUP));
export type KeySummary = InferReadonly<typeof KEY_SUMMARY>;

/**
 * One step of the restore of a prefix. `compare` and `write` only work for a few seconds, and the command repeats them
 * until they are done. It can therefore show their progress, and nothing goes on without it.
 */
const PREFIX_STEP = v.variant("type", [
  v.object({ type: v.literal("fetch"), backup: BACKUP_STATE, prefix: v.pipe(v.string(), v.nonEmpty()) }),
  v.object({ type: v.literal("compare"), member: MEMBER_IDS }),
  v.object({ type: v.literal("write"), member: MEMBER_IDS, overwrites: v.boolean() }),
]);
export type PrefixStep = InferReadonly<typeof PREFIX_STEP>;

export const PREFIX_ORDER = v.object({
  /** 32 random hex digits, which are the same for all steps of one restore. */
  id: ATTEMPT_ID,
  step: PREFIX_STEP,
});
export type PrefixOrder = InferReadonly<typeof PREFIX_ORDER>;

export const PREFIX_ID = v.pick(PREFIX_ORDER, ["id"]);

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
