/** Says how a token's running cluster is, for the pages, the lists, the metrics and the purge, so that they agree. Pure. */

import type { RunningCluster } from "#discovery-api/messages/admin-api.ts";
import { listErrors } from "#discovery-api/signed/reported-health.ts";
import { plural } from "#lib/plural.ts";
import { isMajority } from "#lib/quorum.ts";
import { toOptionalIsoTime } from "#lib/time/format-time.ts";
import { getObservation, type Token, type TokenCluster } from "../cluster.ts";
import { listCurrentVoters } from "../current-members.ts";
import { type Assessment, judgeObservation } from "../follow/judge-observation.ts";
import { type Followed, isFollowable } from "../follow/known-members.ts";
import { SEEN_STEP_MS } from "../follow/observation.ts";
import { assessTokenHealth } from "../phase.ts";

/** Says whether the service itself may ask a token's members. It is undefined with `--follow off`. */
export interface Watcher {
  mayLookAt(cluster: Followed): boolean;
  /** Looks once, outside the schedule, and resolves when the result is stored. */
  lookNow(token: Token): Promise<unknown>;
}

/**
 * Returns undefined while the cluster has not formed. Any fault of a signed token's cluster counts as `degraded`.
 * @param now Milliseconds since 1970.
 */
export function assessCluster(
  cluster: TokenCluster,
  now: number,
  watcher: Watcher | undefined,
): Assessment | undefined {
  if (isFollowable(cluster)) {
    const wasSeen = cluster.observation?.seenAt !== undefined;
    return judgeObservation(cluster, now, wasSeen && watcher?.mayLookAt(cluster) === true);
  }
  const verdict = assessTokenHealth(cluster, now);
  if (verdict === undefined) return undefined;
  const { state, members, checkedAt } = verdict;
  return {
    state: state === "healthy" || state === "silent" ? state : "degraded",
    members,
    problems: listErrors(verdict),
    seenAt: checkedAt,
  };
}

export function describeRunningCluster(
  cluster: TokenCluster,
  assessment: Assessment | undefined,
  now: number,
): RunningCluster | undefined {
  if (assessment === undefined) return undefined;
  const { state, members, answering, seenAt = 0 } = assessment;
  const observation = getObservation(cluster);
  const isSeen = answering !== undefined && observation?.state === "seen";
  const syncContact = now - seenAt < SEEN_STEP_MS ? "within the hour" : undefined;
  return {
    state,
    // A signed token has no judged members until its cluster reports.
    size: members.filter(({ isLearner }) => !isLearner).length || listCurrentVoters(cluster).length,
    answering,
    versions: [...new Set(members.flatMap(({ version }) => version || []))].toSorted(),
    seen_at: toOptionalIsoTime(assessment.seenAt),
    contact: !isSeen ? undefined : observation.isSynced ? syncContact : "within the minute",
  };
}

/** Returns a phrase such as `2 of 3 members answer`, or undefined if the cluster is not observed. */
export function describeAnswers({ state, size, answering }: RunningCluster): string | undefined {
  if (state === "superseded") return "another token has founded a cluster at its addresses";
  if (answering === undefined) return undefined;
  if (answering === 0) return "no member answers";
  const answers = `${answering} of ${plural(size, "member")} ${answering === 1 ? "answers" : "answer"}`;
  return state === "silent" && isMajority(answering, size) ? `${answers}, but none serves` : answers;
}
