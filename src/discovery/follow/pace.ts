/**
 * Decides when a token is looked at again. Pure: all times are milliseconds on a clock that never jumps.
 *
 *     after a look at a cluster that            the next one comes in        lane
 *     is starting, in its token's first minute  1 s                          expected
 *     answers                                   10 s                         live or slow
 *     is silent, but still counts as seen       10 s                         slow
 *     was never seen, for a minute after a read 10 s                         silent
 *     is silent or locked                       a tenth of the silence       expected, then silent
 *     is superseded, or unseen for a week       the daily sweep, or a read
 */
import type { Observation } from "../rules/follow/observation.ts";
import type { Observed } from "../rules/follow/observe.ts";
import type { Lane } from "./look-schedule.ts";

export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;
export const LIVE_INTERVAL_MS = 10_000;
const STARTING_INTERVAL_MS = 1000;
/** A look that takes longer has waited for a member, so its token leaves the lane of the quick ones. */
const SLOW_MS = 1000;
/** A cluster that has lost its majority will probably be back within this time. */
const EXPECTED_MS = 5 * MINUTE_MS;
/** A start resumes the tokens in `ObservedTokens`, which must therefore remember them for as long. */
const WATCHED_MS = 7 * 24 * HOUR_MS;

export interface Pace {
  /** When the cluster last answered, or its token was completed, edited or synced. The pauses grow from there. */
  heardAt: number;
  /** What has last asked for a look outside the regular ones, and when. */
  askedBy: "change" | "read" | undefined;
  askedAt: number;
}

export interface Step {
  readonly lane: Lane;
  /** Counted from the start of the last look. */
  readonly pauseMs: number;
}

/** Returns undefined if the token is left to the sweep and to its readers. */
export function chooseStep(
  { heardAt, askedBy, askedAt }: Readonly<Pace>,
  { outcome, observation }: Pick<Observed, "outcome" | "observation">,
  startedAt: number,
  now: number,
): Step | undefined {
  const recentCause = now - askedAt < MINUTE_MS ? askedBy : undefined;
  const wasSeen = observation?.seenAt !== undefined && !observation.isSynced;
  const isStarting =
    outcome === "seen"
      ? observation?.members.some(({ clientUrls }) => clientUrls.length === 0) === true
      : outcome === "silent" && observation?.seenAt === undefined;
  if (isStarting && recentCause === "change") return { lane: "expected", pauseMs: STARTING_INTERVAL_MS };
  if (outcome === "seen")
    return { lane: now - startedAt > SLOW_MS ? "slow" : "live", pauseMs: LIVE_INTERVAL_MS };
  // One look cannot show that a cluster has fallen silent.
  if (isSeenByService(observation)) return { lane: "slow", pauseMs: LIVE_INTERVAL_MS };
  if (outcome === "superseded") return undefined;
  // The members of a DNS token read its names just before they start, so one look would come too early.
  if (isStarting && recentCause === "read") return { lane: "silent", pauseMs: LIVE_INTERVAL_MS };
  const silentMs = now - heardAt;
  if (silentMs >= WATCHED_MS) return undefined;
  return {
    lane: wasSeen && silentMs < EXPECTED_MS ? "expected" : "silent",
    pauseMs: Math.min(HOUR_MS, Math.max(LIVE_INTERVAL_MS, silentMs / 10)),
  };
}

export function isSeenByService(observation: Observation | undefined): boolean {
  return observation?.state === "seen" && !observation.isSynced;
}
