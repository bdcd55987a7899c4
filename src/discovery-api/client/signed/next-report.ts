/** Decides what a reporter signs next. Pure. */
import {
  hasSameMembers,
  isNewerReport,
  REPORTED_URLS_MAX,
  type Report,
  type ReportedAlarm,
  type ReportedMember,
  type SignedTokenSettings,
} from "#discovery-api/signed/messages.ts";

/** The facts for a report, which one member has read after asking a quorum. */
export interface ReportFacts {
  /** Lower-case hex. */
  readonly clusterId: string;
  readonly members: readonly ReportedMember[];
  /** Also true if the user has no permission to read the status, so that at least one member reports without delay. */
  readonly isLeader: boolean;
  /** The leader's ID. Like the alarms, it is absent if the user has no permission to read the status. */
  readonly leader?: string | undefined;
  readonly alarms?: readonly ReportedAlarm[] | undefined;
  /** Set if the cluster has no quorum. The members then come from the last report. */
  readonly isOutage?: boolean;
}

export type ReportContent = Omit<Report, "token" | "time">;

/**
 * Chooses the report to build on: the one that this member has `kept`, or the one that the service has `shown`. The
 * newer one wins, unless it lacks a resize that the other has. Otherwise a service could undo a resize by hiding it
 * from one member, and letting that member's sequence number overtake the others'.
 */
export function chooseTrustedReport<R extends Report>(
  kept: R | undefined,
  shown: R | undefined,
): R | undefined {
  if (kept === undefined || shown === undefined) return kept ?? shown;
  const resized = kept.generation === shown.generation ? (shown.resizedAt ?? 0) - (kept.resizedAt ?? 0) : 0;
  return resized > 0 || (resized === 0 && isNewerReport(shown, kept)) ? shown : kept;
}

/**
 * Returns a report of `cluster` that is newer than both `kept` and `shown`.
 * @param settings Used before the first report. Without them, the wanted size is the current one.
 */
export function buildNextReport(
  { clusterId, members }: Pick<ReportFacts, "clusterId" | "members">,
  kept: Report | undefined,
  shown: Report | undefined,
  settings: SignedTokenSettings = { size: countReportedVoters({ members }) },
): ReportContent {
  const last = chooseTrustedReport(kept, shown);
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
    // Never list the cluster as replacing itself. A manual restore can give it the ID of a cluster that was replaced.
    replaces: last?.replaces?.filter((id) => id !== clusterId),
    succeeds: last?.succeeds,
    clusterId,
    generation,
    sequence,
    members: members.map(limitClientUrls).map((member) => keepAgentPort(member, last)),
    health: last?.clusterId === clusterId ? last.health : undefined,
    lastBackup,
  };
}

function limitClientUrls(member: ReportedMember): ReportedMember {
  return { ...member, clientUrls: member.clientUrls.slice(0, REPORTED_URLS_MAX) };
}

/** etcd's member list has no agent ports, so each member keeps the one in the last report. */
function keepAgentPort(member: ReportedMember, last: Report | undefined): ReportedMember {
  const agentPort = member.agentPort ?? last?.members.find(({ id }) => id === member.id)?.agentPort;
  return agentPort === undefined ? member : { ...member, agentPort };
}

/**
 * Whether `next` is unnecessary, because the service shows the report directly before it, with the same settings and
 * members.
 */
export function isReportCurrent(shown: Report | undefined, next: ReportContent): boolean {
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
    hasSameMembers(shown.members, next.members)
  );
}

/** Counts the voting members. */
export function countReportedVoters({ members }: Pick<ReportFacts, "members">): number {
  return members.filter(({ isLearner }) => !isLearner).length;
}
