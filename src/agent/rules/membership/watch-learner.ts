/**
 * Tracks whether the voters reach a learner, and whether it makes progress (docs/internals/replacement.md, "Learners").
 * Pure.
 */

import { hasQuotaRoom } from "#discovery-api/health/check-space.ts";
import { computeBackoffMs } from "#lib/limits/backoff.ts";
import { isMajority } from "#lib/quorum.ts";
import type { MemberStatus } from "../machine-status.ts";

/** One voter's report on whether it reaches the learner's peer port. */
export interface VoterProbeResult {
  readonly voter: string;
  /** Absent if the voter reaches the learner. */
  readonly failure?: string | undefined;
}

export interface LearnerEvidence {
  readonly calls: readonly VoterProbeResult[];
  /** Undefined if the learner's agent is silent. */
  readonly position:
    | Pick<MemberStatus, "appliedIndex" | "snapshotBytes" | "dbBytes" | "quotaBytes" | "isQuotaLifted">
    | undefined;
}

export interface LearnerWatch {
  readonly id: string;
  /** When the last evidence was complete, by this machine's monotonic clock. */
  readonly atMs: number;
  /** Why the learner must not be promoted. Undefined if the voters reach it. */
  readonly unreached: string | undefined;
  /** Whether its agent is going to restart it with its quota. */
  readonly willRestart: boolean;
  /** For how long it has been seen without progress. */
  readonly stalledMs: number;
  /**
   * The highest values so far. Using the maximum means that work which a learner repeats after a crash does not count
   * as progress.
   */
  readonly appliedIndex: number;
  readonly snapshotBytes: number;
}

/** A start takes this long on a busy machine, so a shorter `--replace-after` does not apply to a learner that runs. */
const STALL_MS_MIN = 30_000;
/** A longer gap restarts the watch, because a machine that was paused has not seen what happened meanwhile. */
const GAP_MAX_MS = 30_000;
/**
 * The back-off after a failed learner. `minMs` lets another waiting machine finish its checks, and it doubles with each
 * further failure.
 */
const BACKOFF = { minMs: 15_000, maxMs: 600_000 };

/** Updates the watch with new evidence. @param previous Undefined at first, and after a survey that failed. */
export function watchLearner(
  previous: LearnerWatch | undefined,
  id: string,
  { calls, position }: LearnerEvidence,
  atMs: number,
): LearnerWatch {
  const before = previous?.id === id && atMs - previous.atMs <= GAP_MAX_MS ? previous : undefined;
  const unreached = explainUnreached(calls);
  const appliedIndex = Math.max(before?.appliedIndex ?? 0, position?.appliedIndex ?? 0);
  const snapshotBytes = Math.max(before?.snapshotBytes ?? 0, position?.snapshotBytes ?? 0);
  const willRestart = position !== undefined && needsQuotaBack(position);
  const watch = { id, atMs, unreached, willRestart, appliedIndex, snapshotBytes };
  if (before === undefined) return { ...watch, stalledMs: 0 };
  // Progress only counts while the voters reach the learner. One that can only dial out still follows the log, but is
  // never promoted.
  if (unreached === undefined) {
    // If only its agent is silent, do not count the time: the agent's port may be closed while the learner is receiving
    // a snapshot.
    if (position === undefined) return { ...watch, stalledMs: before.stalledMs };
    const hasAdvanced = appliedIndex > before.appliedIndex || snapshotBytes > before.snapshotBytes;
    if (hasAdvanced) return { ...watch, stalledMs: 0 };
  }
  return { ...watch, stalledMs: before.stalledMs + atMs - before.atMs };
}

/** Returns the time without progress after which a learner is removed. */
export function getStallLimitMs(replaceAfterMs: number): number {
  return Math.max(replaceAfterMs, STALL_MS_MIN);
}

/** Returns how long a machine leaves a vacancy to the others, after this many of its learners were not promoted. */
export function getVacancyBackoffMs(failures: number): number {
  return computeBackoffMs(failures, BACKOFF);
}

/**
 * Returns why the learner counts as unreachable, or undefined if more than half of the voters that reported can reach
 * it. It does not require all of them, because a single voter may have a fault of its own.
 */
function explainUnreached(calls: readonly VoterProbeResult[]): string | undefined {
  const failed = calls.filter(({ failure }) => failure !== undefined);
  if (calls.length === 0) return "no voter has confirmed that it reaches its peer port";
  if (isMajority(calls.length - failed.length, calls.length)) return undefined;
  return failed.map(({ voter, failure }) => `${voter} cannot reach ${failure}`).join(", ");
}

/** Whether the member runs without its quota although its database fits, so that its agent is going to restart it. */
export function needsQuotaBack(
  member: Pick<MemberStatus, "dbBytes" | "quotaBytes" | "isQuotaLifted">,
): boolean {
  return member.isQuotaLifted === true && hasQuotaRoom(member);
}
