/** The facts about members in each condition. */
import type { ClusterFacts, MemberFacts } from "#discovery-api/health/facts.ts";
import { judgeCluster, type Verdict } from "#discovery-api/health/judge-cluster.ts";

export const HEALTHY = {};
export const HUNG = { serves: false };
export const LEADERLESS = { serves: false, claim: "no-leader" } as const;
export const GONE = { serves: false, answers: false, claim: undefined };
export const HIDDEN = { ...GONE, isHidden: true };

export function failWith(problem: string): Partial<MemberFacts> {
  return { serves: false, claim: undefined, hasFailed: true, failure: { problem } };
}

/** Judges the members m1, m2 and so on. Unless it is told otherwise, each serves, and m1 leads. */
export function judge(members: readonly Partial<MemberFacts>[], more: Partial<ClusterFacts> = {}): Verdict {
  return judgeCluster({
    hasAgents: true,
    size: members.length,
    alarms: [],
    members: members.map((member, at) => ({
      id: `a${at + 1}`,
      name: `m${at + 1}`,
      isLearner: false,
      answers: true,
      hasFailed: false,
      serves: true,
      isAdvancing: false,
      claim: at === 0 ? "leader" : "follower",
      ...member,
    })),
    ...more,
  });
}
