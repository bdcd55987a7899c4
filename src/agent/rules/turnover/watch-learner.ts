/** Judges whether the voters reach a learner, and whether it makes progress (docs/internals/replacement.md, "Learners"). Pure. */
import type { MemberStatus } from "../machine-status.ts";

/** One voter's report on whether it reaches the learner's peer port. */
export interface Call {
  readonly voter: string;
  /** Absent if the voter reaches the learner. */
  readonly failure?: string | undefined;
}

export interface LearnerEvidence {
  readonly calls: readonly Call[];
  /** Undefined if the learner's agent is silent. */
  readonly position: Pick<MemberStatus, "appliedIndex" | "snapshotBytes"> | undefined;
}

export interface LearnerWatch {
  readonly id: bigint;
  /** When the last evidence was complete, by this machine's monotonic clock. */
  readonly atMs: number;
  /** Why the learner must not be promoted. Undefined if the voters reach it. */
  readonly unreached: string | undefined;
  /** For how long it has been seen without progress. */
  readonly stalledMs: number;
  /** The highest values so far, so that a learner that repeats the same work after each crash makes no progress. */
  readonly appliedIndex: number;
  readonly snapshotBytes: number;
}

/** A start takes this long on a busy machine, so a shorter `--replace-after` does not apply to a learner that runs. */
const STALL_MS_MIN = 30_000;
/** A machine that was paused for longer has not seen what happened meanwhile. */
const GAP_MAX_MS = 30_000;
/** The first step back lets a waiting machine finish its checks, and each further one is twice as long. */
const STEP_BACK_MS = { min: 15_000, max: 600_000 };

/** @param previous Undefined at first, and after a survey that failed. */
export function watchLearner(
  previous: LearnerWatch | undefined,
  id: bigint,
  { calls, position }: LearnerEvidence,
  atMs: number,
): LearnerWatch {
  const before = previous?.id === id && atMs - previous.atMs <= GAP_MAX_MS ? previous : undefined;
  const unreached = explainUnreached(calls);
  const appliedIndex = Math.max(before?.appliedIndex ?? 0, position?.appliedIndex ?? 0);
  const snapshotBytes = Math.max(before?.snapshotBytes ?? 0, position?.snapshotBytes ?? 0);
  const watch = { id, atMs, unreached, appliedIndex, snapshotBytes };
  if (before === undefined) return { ...watch, stalledMs: 0 };
  // A learner that only dials out can follow the log, but that brings it no closer to a promotion.
  if (unreached === undefined) {
    // Its agent's port may be closed while a snapshot arrives, so that time does not count.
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
export function getStepBackMs(failures: number): number {
  return failures === 0 ? 0 : Math.min(STEP_BACK_MS.min * 2 ** (failures - 1), STEP_BACK_MS.max);
}

/** One voter of several may have a fault of its own, so a majority of the witnesses decides. */
function explainUnreached(calls: readonly Call[]): string | undefined {
  const failed = calls.filter(({ failure }) => failure !== undefined);
  if (calls.length === 0) return "no voter has confirmed that it reaches its peer port";
  if (failed.length < calls.length / 2) return undefined;
  return failed.map(({ voter, failure }) => `${voter} cannot reach ${failure}`).join(", ");
}
