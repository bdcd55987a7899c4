/** Says how a token's running cluster is, for the pages, the lists, the metrics and the purge, so that they agree. Pure. */

import type { RunningCluster } from "#discovery-api/messages/admin-api.ts";
import type { ObservedCondition, ObservedState } from "#discovery-api/messages/token-status.ts";
import { plural } from "#lib/plural.ts";
import { toOptionalIsoTime } from "#lib/time/format-time.ts";
import type { Token, TokenCluster } from "../cluster.ts";
import { listCurrentVoters } from "../current-members.ts";
import { getObservedCondition, getObservedState, STALE_MS } from "../follow/condition.ts";
import { type Followed, isFollowable, type KnownMember, listKnownMembers } from "../follow/known-members.ts";
import { SEEN_STEP_MS } from "../follow/observation.ts";
import { assessTokenHealth } from "../phase.ts";
import { getStoredReport } from "../signed/stored-messages.ts";

/** A cluster of which no member answers needs attention for this long. After that, it was probably destroyed on purpose. */
export const SILENT_FAULT_MS = 24 * 3_600_000;
/** The same for a cluster with a surviving minority. The service then stops looking. */
const LOST_FAULT_MS = 7 * SILENT_FAULT_MS;

/** The worst reason why an observed cluster needs attention. */
export interface Fault {
  readonly kind: "lost_majority" | "silent" | "stranger" | "member_down";
  /** Unless the token changes, the fault stops counting at this time, in milliseconds since 1970. */
  readonly until: number;
}

/** Says whether the service itself may ask a token's members. */
export interface Watcher {
  mayLookAt(cluster: Followed): boolean;
  /** Looks once, outside the schedule, and resolves when the result is stored. */
  lookNow(token: Token): Promise<unknown>;
}

export function listMembersIn(cluster: Followed, condition: ObservedCondition): readonly KnownMember[] {
  return listKnownMembers(cluster).filter(
    (it) => getObservedCondition(cluster.observation, it) === condition,
  );
}

/** All times in this file are in milliseconds since 1970. */
export function findFault(cluster: Followed, now: number): Fault | undefined {
  const { seenAt = 0, lostAt = seenAt } = cluster.observation ?? {};
  const state = getObservedState(cluster, now);
  if (state === "degraded") {
    const hasStranger = listMembersIn(cluster, "stranger").length > 0;
    return { kind: hasStranger ? "stranger" : "member_down", until: seenAt + STALE_MS };
  }
  if (state !== "silent") return undefined;
  const until = seenAt + LOST_FAULT_MS;
  const fault: Fault =
    listMembersIn(cluster, "answers").length > 0
      ? { kind: "lost_majority", until }
      : { kind: "silent", until: Math.min(until, lostAt + SILENT_FAULT_MS) };
  return now < fault.until ? fault : undefined;
}

/**
 * Returns since when a cluster is known to have been without a majority, if it once ran and now no member answers. A
 * silence only counts from when somebody noticed it, and only while somebody could notice its end.
 */
export function findSilenceStart(cluster: Followed, watcher: Watcher | undefined): number | undefined {
  const { state, seenAt, lostAt = seenAt, isSynced } = cluster.observation ?? {};
  if (state !== "silent" || seenAt === undefined) return undefined;
  const isObservable = isSynced === true || watcher?.mayLookAt(cluster) === true;
  return isObservable && listMembersIn(cluster, "answers").length === 0 ? lostAt : undefined;
}

/** Returns undefined while the cluster has not formed. Any fault of a signed token's cluster counts as `degraded`. */
export function getRunningState(cluster: TokenCluster, now: number): ObservedState | undefined {
  if (isFollowable(cluster)) return getObservedState(cluster, now);
  const state = assessTokenHealth(cluster, now)?.state;
  return state === undefined || state === "healthy" || state === "silent" ? state : "degraded";
}

export function describeRunningCluster(
  cluster: TokenCluster,
  now: number,
  watcher?: Watcher,
): RunningCluster | undefined {
  const state = getRunningState(cluster, now);
  if (state === undefined) return undefined;
  if (!isFollowable(cluster))
    return {
      state,
      size: listCurrentVoters(cluster).length,
      versions: listVersions(getStoredReport(cluster)?.health?.members),
      seen_at: toOptionalIsoTime(assessTokenHealth(cluster, now)?.checkedAt),
    };
  const { members, seenAt, isSynced, unlistedCount = 0 } = cluster.observation ?? {};
  const countVoters = (known: readonly KnownMember[]): number => known.filter((it) => it.isVoter).length;
  const isSeen = state === "healthy" || state === "degraded";
  const isWatched = isSeen && isSynced !== true && watcher?.mayLookAt(cluster) === true;
  const isRecent = isSeen && now - (seenAt ?? 0) < SEEN_STEP_MS;
  return {
    state,
    size: countVoters(listKnownMembers(cluster)) - listMembersIn(cluster, "absent").length + unlistedCount,
    answering: isSeen || state === "silent" ? countVoters(listMembersIn(cluster, "answers")) : undefined,
    versions: listVersions(members),
    seen_at: toOptionalIsoTime(seenAt),
    contact: isWatched ? "within the minute" : isRecent ? "within the hour" : undefined,
  };
}

/** Returns a phrase such as `2 of 3 members answer`, or undefined if the cluster is not observed. */
export function describeAnswers({ state, size, answering }: RunningCluster): string | undefined {
  if (state === "superseded") return "another token has founded a cluster at its addresses";
  if (answering === undefined) return undefined;
  if (answering === 0) return "no member answers";
  return `${answering} of ${plural(size, "member")} ${answering === 1 ? "answers" : "answer"}`;
}

function listVersions(members: readonly { readonly version?: string | undefined }[] = []): string[] {
  return [...new Set(members.flatMap(({ version }) => version || []))].toSorted();
}
