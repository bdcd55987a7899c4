/** Collects the facts about a cluster from its token's observation, and has them judged. Pure. */
import type { JudgedMember } from "#discovery-api/health/check-availability.ts";
import type { ClusterFacts, MemberFacts } from "#discovery-api/health/facts.ts";
import { type Cause, createFinding, type Finding, formatMinute } from "#discovery-api/health/finding.ts";
import { judgeCluster, type Verdict } from "#discovery-api/health/judge-cluster.ts";
import type { ObservedState } from "#discovery-api/messages/token-status.ts";
import { truncate } from "#lib/truncate.ts";
import { isFrozen, type ListedMember, listMembers, STALE_MS } from "./condition.ts";
import type { Followed } from "./known-members.ts";
import type { Observation } from "./observation.ts";

/** A cluster of which no member runs needs attention for this long. After that, it was probably destroyed on purpose. */
export const SILENT_FAULT_MS = 24 * 3_600_000;
/** Any other fault counts for this long after the last contact. */
const FAULT_MS = 7 * SILENT_FAULT_MS;
/** Members choose their names, so longer ones are truncated. */
const NAME_LENGTH_MAX = 64;

export const FAULT_KINDS = [
  "lost_majority",
  "silent",
  "unconfirmed",
  "alarm",
  "stranger",
  "member_down",
  "sync_stopped",
  "unobserved",
] as const;

/** The worst reason why an observed cluster needs attention. All times in this file are in milliseconds since 1970. */
export interface Fault {
  readonly kind: (typeof FAULT_KINDS)[number];
  /** Unless the token changes, the fault stops counting at this time. */
  readonly until: number;
}

/** How a token's running cluster is, whether a report, the service or a sync has said so. */
export interface Assessment {
  readonly state: ObservedState;
  readonly members: readonly JudgedMember[];
  /** What needs attention now, the worst first. */
  readonly problems: readonly Finding[];
  /** When the cluster was last known to have a majority, or last checked itself. */
  readonly seenAt: number | undefined;
  /** The fields from here on are only set for an observed cluster. */
  readonly fault?: Fault | undefined;
  /** The number of voters that answer, if that is known. */
  readonly answering?: number | undefined;
  /** When somebody noticed that no member runs, as long as somebody would also notice their return. */
  readonly silentSince?: number | undefined;
}

/** The `silence` of a member whose address another cluster has taken. */
export const STRANGER = "another cluster answers there";
const NOT_SERVING: Cause = {
  code: "member_stuck",
  predicate: "is running, but not serving clients",
  advice: "check its client port, its disk and its connection to the other members, and read its log",
};
const NEVER_ANSWERED: Cause = {
  code: "health_unknown",
  predicate: "has not answered",
  advice: "check the machine, its URLs and the firewall",
};
const UNLISTED: Cause = {
  code: "health_unknown",
  predicate: "cannot be asked",
  advice: "add each voter to the token with `quorate token set-member URL NAME=PEER_URL`",
};
const IF_GONE = "if the cluster is gone, delete the token";
const NO_FACTS = { answers: false, serves: false, hasFailed: false, isAdvancing: false, isLearner: false };

/** @param isLookedAt Whether the service may look at the cluster. If not, an observation of its own is a leftover. */
export function judgeObservation(cluster: Followed, now: number, isLookedAt = true): Assessment {
  const { observation } = cluster;
  const listed = listMembers(cluster).filter(({ condition }) => condition !== "absent");
  const verdict = judgeCluster(collectFacts(observation, listed));
  const { members } = verdict;
  const seenAt = observation?.seenAt;
  if (observation?.state === "superseded") return { state: "superseded", members, problems: [], seenAt };
  if (observation === undefined || seenAt === undefined)
    return { state: "unobserved", members, problems: [], seenAt };

  const isDown = verdict.state === "down";
  const running = listed.filter(({ condition }) => condition === "answers" || condition === "failing");
  const isWatched =
    observation.state !== "locked" && !isFrozen(cluster) && (observation.isSynced || isLookedAt);
  // A silence says nothing if the members that could not be asked may be a majority, and no other one answers.
  const isKnown = observation.state === "seen" ? now - seenAt <= STALE_MS : isDown || running.length > 0;
  const judged = isDown ? "silent" : verdict.state === "healthy" ? "healthy" : "degraded";
  const state = isWatched && isKnown ? judged : "unobserved";
  const { lostAt = seenAt } = observation;
  const isGone = observation.state === "silent" && isDown && running.length === 0;
  const [kind, problems = []] = explain(state, observation, listed, verdict) ?? [];
  const isBrief = isGone && kind !== "unconfirmed";
  const until = Math.min(seenAt + FAULT_MS, isBrief ? lostAt + SILENT_FAULT_MS : Number.POSITIVE_INFINITY);
  const fault = kind !== undefined && now < until ? { kind, until } : undefined;
  const answering = running.filter(
    ({ isVoter, condition }) => isVoter && (isDown || condition === "answers"),
  );
  return {
    state,
    members,
    problems: fault === undefined ? [] : problems,
    seenAt,
    fault,
    answering: state === "unobserved" ? undefined : answering.length,
    silentSince: state === "silent" && isGone ? lostAt : undefined,
  };
}

function collectFacts(observation: Observation | undefined, listed: readonly ListedMember[]): ClusterFacts {
  const { state, unlistedVoterCount = 0, alarms = [] } = observation ?? {};
  const members = listed.map((member) => toMemberFacts(member, state === "seen"));
  for (let n = 1; n <= unlistedVoterCount; n++)
    members.push({
      ...NO_FACTS,
      id: `unlisted-${n}`,
      name: `unlisted voter ${n}`,
      isHidden: true,
      cause: UNLISTED,
    });
  return { hasAgents: false, members, alarms };
}

/** @param hasMajority A member's peer port also answers without a majority, so only then does that show that it serves. */
function toMemberFacts(member: ListedMember, hasMajority: boolean): MemberFacts {
  const { observed, listed, name, addresses, isVoter, condition } = member;
  const id = observed?.id ?? listed?.id ?? "";
  const isPending = condition === "unknown" || (condition === "unstarted" && !isVoter);
  const isFailing = condition === "failing";
  return {
    id,
    name: truncate(name, NAME_LENGTH_MAX) || id,
    isLearner: !isVoter,
    answers: condition === "answers" || isFailing,
    serves: condition === "answers" && hasMajority,
    hasFailed: false,
    isAdvancing: false,
    isHidden: isPending,
    claim: isFailing && !hasMajority ? "no-leader" : undefined,
    cause: isFailing && hasMajority ? NOT_SERVING : isPending && isVoter ? NEVER_ANSWERED : undefined,
    silence: condition === "stranger" ? STRANGER : undefined,
    addedAt: condition === "unstarted" ? (addresses[0] ?? "its peer URL") : undefined,
    version: observed?.version,
  };
}

/** Returns a cluster's worst fault, and the findings behind it. */
function explain(
  state: ObservedState,
  { seenAt = 0, isSynced, offeredId }: Observation,
  listed: readonly ListedMember[],
  { members, findings }: Verdict,
): readonly [Fault["kind"], readonly Finding[]] | undefined {
  const describe = (kind: Fault["kind"], problem: string, advice: string) =>
    [kind, [createFinding("cluster_silent", problem, `${advice}; ${IF_GONE}`)]] as const;
  if (state === "healthy") return undefined;
  if (state === "unobserved")
    return isSynced
      ? describe(
          "sync_stopped",
          `no sync has seen the cluster since ${formatMinute(seenAt)}`,
          "check the timer, the log and the certificate of `quorate token sync`",
        )
      : describe(
          "unobserved",
          `the service has not seen the cluster since ${formatMinute(seenAt)}`,
          "let the service look at it again, or run `quorate token sync` from a timer",
        );
  if (state === "silent" && offeredId !== undefined)
    return describe(
      "unconfirmed",
      `another cluster (${offeredId}) answers at this cluster's addresses`,
      "if it is a restore, confirm it in the console or with `quorate token sync --switch-cluster`",
    );
  if (state === "silent" && !members.some(({ answers }) => answers))
    return describe("silent", "no member answers", "check the members and the network to them");
  const errors = findings.filter(({ severity }) => severity === "error");
  if (state === "silent") return ["lost_majority", errors];
  const alarms = errors.filter(({ code }) => code === "alarm_nospace" || code === "alarm_corrupt");
  if (alarms.length > 0) return ["alarm", [...new Set([...alarms, ...errors])]];
  return [listed.some(({ condition }) => condition === "stranger") ? "stranger" : "member_down", errors];
}
