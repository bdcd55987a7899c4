/** Decides what a reporter signs next. Pure. */
import {
  isNewer,
  type Report,
  type ReportedAlarm,
  type ReportedMember,
  sameMembers,
  type TokenSettings,
} from "#wire/signed/messages.ts";

/** A cluster, as one member sees it after asking a quorum. */
export interface ClusterView {
  /** Lower-case hex. */
  readonly clusterId: string;
  readonly members: readonly ReportedMember[];
  /** Also true if the user may not ask, so that some member reports at once. */
  readonly isLeader: boolean;
  /** The leader's ID. Like the alarms, it is absent if the user may not ask. */
  readonly leader?: string | undefined;
  readonly alarms?: readonly ReportedAlarm[] | undefined;
  /** Set if there is no quorum to ask. The members are then those of the last report. */
  readonly isOutage?: boolean;
}

export type ReportContent = Omit<Report, "token" | "time">;

/**
 * Chooses the report to build on. A service can hide a resize from one member, and let that member's sequence overtake
 * the others'. So a report that lacks a known resize does not replace the kept one.
 */
export function trustedReport<R extends Report>(kept: R | undefined, shown: R | undefined): R | undefined {
  if (kept === undefined || shown === undefined) return kept ?? shown;
  const resized = kept.generation === shown.generation ? (shown.resizedAt ?? 0) - (kept.resizedAt ?? 0) : 0;
  return resized > 0 || (resized === 0 && isNewer(shown, kept)) ? shown : kept;
}

/**
 * Returns a report of `cluster` that is newer than both `kept` and `shown`.
 * @param settings Used before the first report. Without them, the wanted size is the current one.
 */
export function nextReport(
  { clusterId, members }: Pick<ClusterView, "clusterId" | "members">,
  kept: Report | undefined,
  shown: Report | undefined,
  settings: TokenSettings = { size: votersIn({ members }) },
): ReportContent {
  const last = trustedReport(kept, shown);
  const { size, label, domain, clientPort, srvName } = last ?? settings;
  const { generation = 1, resizedAt, lastBackup } = last ?? {};
  const sequences = [kept, shown].map((each) => (each?.generation === generation ? each.sequence : 0));
  const sequence = Math.max(...sequences) + 1;
  return {
    purpose: "report",
    size,
    label,
    domain,
    clientPort,
    srvName,
    resizedAt,
    // A manual restore can give a cluster the ID of a replaced one.
    replaces: last?.replaces?.filter((id) => id !== clusterId),
    succeeds: last?.succeeds,
    clusterId,
    generation,
    sequence,
    members: members.map((member) => keepAgentPort(member, last)),
    health: last?.clusterId === clusterId ? last.health : undefined,
    lastBackup,
  };
}

/** etcd's member list has no agent ports, so each member keeps the one in the last report. */
function keepAgentPort(member: ReportedMember, last: Report | undefined): ReportedMember {
  const agentPort = member.agentPort ?? last?.members.find(({ id }) => id === member.id)?.agentPort;
  return agentPort === undefined ? member : { ...member, agentPort };
}

/** Whether the service already shows what `next` says, in the report that directly precedes it. */
export function isCurrent(shown: Report | undefined, next: ReportContent): boolean {
  const same = [
    "clusterId",
    "generation",
    "size",
    "resizedAt",
    "label",
    "domain",
    "clientPort",
    "srvName",
  ] as const;
  return (
    shown?.sequence === next.sequence - 1 &&
    same.every((field) => shown[field] === next[field]) &&
    sameMembers(shown.members, next.members)
  );
}

/** Counts the voting members. */
export function votersIn({ members }: Pick<ClusterView, "members">): number {
  return members.filter(({ isLearner }) => !isLearner).length;
}
