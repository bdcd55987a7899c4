/**
 * The decision table that chooses a machine's next step from its disk, its token and its peers' responses. Start
 * reading here. Pure.
 */
import type { InitialCluster } from "#discovery-api/client/registration/initial-cluster.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import type { Problem } from "#lib/errors.ts";
import type { AgentState } from "./agent-state.ts";
import { isReplaced, type Lineage } from "./lineage.ts";
import type { ClusterMembers, DataStatus } from "./machine-status.ts";
import { describeLeft, type RestartDecision } from "./membership/decide-restart.ts";
import type { ReportHint } from "./recovery/recovery-request.ts";

export interface MachineSituation {
  readonly state: AgentState;
  readonly data: DataStatus | undefined;
  /** The newest report. It never stops a member with intact data, or keeps one from starting. */
  readonly report: ReportHint | undefined;
  /** The result of the last step. It is forgotten whenever the member stops. */
  readonly peers: PeersVerdict | undefined;
}

export type PeersVerdict =
  | RestartDecision
  /** This machine is not a founder, or its cluster is already running. */
  | { readonly type: "founded" }
  /** This machine is a founder, or has been added as a learner. */
  | { readonly type: "new" | "existing"; readonly clusterId: string; readonly cluster: InitialCluster };

export type SupervisorStep =
  /** Put the data of a committed recovery in place. */
  | { readonly type: "install" }
  /** Keep the member down until the chosen machine commits or aborts. */
  | { readonly type: "freeze"; readonly reason: string }
  /** Ask the peers whether the data may start. */
  | { readonly type: "check" }
  /** Register as a founder, or wait for the cluster's first report. */
  | { readonly type: "bootstrap" }
  | { readonly type: "join"; readonly target: JoinTarget }
  /** Run the member. If `initial` is set, any existing data is moved aside first. */
  | { readonly type: "run"; readonly initial?: Extract<PeersVerdict, { cluster: InitialCluster }> }
  | { readonly type: "wait"; readonly reason: string }
  /** Report that the member may not start, and look again after a pause. */
  | ({ readonly type: "fail" } & Problem)
  | ({ readonly type: "exit"; readonly code: ErrorCode } & Problem);

export interface JoinTarget extends ClusterMembers {
  readonly size: number;
}

/**
 * These rejections end the agent, because its machine is not, or is no longer, the member that the data and the join URL
 * describe. After any other, the cluster still has this member, and its operator needs to hear from the agent.
 */
const FINAL_CODES: readonly ErrorCode[] = ["member_removed", "other_cluster", "token_unused", "id_taken"];
const CHECK_FILES =
  "check --data-dir and --wal-dir, the owner and the permissions of their files, and the disk";

/** Chooses the next step. The conditions are checked in order, and the first match decides. */
export function chooseNextStep({ state, data, report, peers }: MachineSituation): SupervisorStep {
  const { lineage, attempts, founding } = state;
  if (founding === "install") return { type: "install" };

  const attempt = attempts.at(-1);
  if (attempt !== undefined)
    return {
      type: "freeze",
      reason: `${attempt.chosen.name} is building a new cluster for \`quorate ${attempt.command}\``,
    };

  if ((peers?.type === "new" || peers?.type === "existing") && !isReplaced(lineage, peers.clusterId))
    return { type: "run", initial: peers };

  // Unreadable data may be intact, so only a recovery that has replaced its cluster can make the machine give it up.
  if (data?.isUnreadable && !isReplaced(lineage, data.clusterId))
    return { type: "fail", problem: `cannot read the data: ${data.damage}`, advice: CHECK_FILES };

  // Data that is too damaged to name its cluster counts as replaced.
  if (
    lineage !== undefined &&
    data !== undefined &&
    (data.clusterId === undefined || isReplaced(lineage, data.clusterId))
  ) {
    if (data.state === "left") return chooseStepAfterLeaving(data, peers);
    return { type: "join", target: followLineage(lineage, report) };
  }

  const target = chooseTarget(lineage, report);
  if (data === undefined) {
    const isFounded = lineage !== undefined || peers?.type === "founded";
    return isFounded && target !== undefined ? { type: "join", target } : { type: "bootstrap" };
  }

  // The only member of a recovered cluster has no peers to ask.
  if (founding === "start" && data.state === "intact") return { type: "run" };
  if (peers?.type === "reject") return { ...peers, type: FINAL_CODES.includes(peers.code) ? "exit" : "fail" };
  if (peers?.type === "wait" && data.state === "damaged")
    return { type: "fail", problem: peers.reason, advice: "run `quorate status` to see the other machines" };
  if (peers?.type === "wait") return peers;
  // The peers cannot tell from damaged data that its member has left on purpose, but the agent remembers it.
  if (peers?.type === "rejoin" && data.state === "left")
    return { type: "exit", code: "member_removed", ...describeLeft(data.memberId) };
  if (peers?.type === "rejoin")
    return target === undefined
      ? { type: "wait", reason: `${peers.reason}, and the token does not say which cluster to join` }
      : { type: "join", target };
  if (peers?.type !== "start") return { type: "check" };
  if (data.state === "intact") return { type: "run" };
  // Wait instead of exiting, because a recovery may need this data.
  return {
    type: "wait",
    reason: "this member was removed, and its cluster has no quorum or does not answer",
  };
}

/**
 * Chooses the step for a machine that has left a cluster which was recovered later. It exits only once the recovered
 * cluster has a quorum, because its data may be the last copy.
 */
function chooseStepAfterLeaving(
  { memberId, damage }: DataStatus,
  peers: PeersVerdict | undefined,
): SupervisorStep {
  if (peers === undefined) return { type: "check" };
  // Infer the quorum from the check's result. Without a quorum, that is `wait` for damaged data and `start` for all
  // other data.
  const hasQuorum =
    peers.type === "reject" || peers.type === "rejoin" || (peers.type === "wait" && damage === undefined);
  if (hasQuorum) return { type: "exit", code: "member_removed", ...describeLeft(memberId) };
  return {
    type: "wait",
    reason: "this member was removed, and the recovered cluster has no quorum or does not answer",
  };
}

/**
 * Chooses the cluster that a machine without usable data joins. The report wins over the lineage if it shows a later
 * recovery, which may have happened without this machine.
 */
export function chooseTarget(
  lineage: Lineage | undefined,
  report: ReportHint | undefined,
): JoinTarget | undefined {
  if (lineage === undefined) return report;
  const isLater =
    report !== undefined && report.generation > lineage.generation && report.clusterId !== lineage.clusterId;
  return isLater && !isReplaced(lineage, report.clusterId) ? report : followLineage(lineage, report);
}

/**
 * Returns the lineage's cluster as the target. A report of the same cluster adds the current size and newer members.
 */
function followLineage({ clusterId, members, size }: Lineage, report: ReportHint | undefined): JoinTarget {
  if (report?.clusterId !== clusterId) return { clusterId, members, size };
  return { clusterId, members: [...members, ...report.members], size: report.size };
}

/** Whether step `a` can keep running now that `chooseNextStep` returns `b`. */
export function isSameStep(a: SupervisorStep, b: SupervisorStep): boolean {
  if (a.type !== "join" || b.type !== "join") return a.type === b.type;
  return a.target.clusterId === b.target.clusterId;
}
