/** Collects the facts about a cluster from its last report and its machines' announcements, and has them judged. Pure. */

import { CLOCK_SKEW_MAX_MS } from "#discovery-api/messages/protocol.ts";
import { isMajority } from "#lib/quorum.ts";
import type { MachineFacts, MemberFacts } from "../health/facts.ts";
import { type Cause, createFinding, type Finding, findCauses, formatMinute } from "../health/finding.ts";
import { type ClusterState, judgeCluster, type Verdict } from "../health/judge-cluster.ts";
import type { MemberHealthWord } from "../health/member-health.ts";
import type { Announcement, Health, MemberHealth, Report, ReportedMember } from "./messages.ts";

/** The service asks an unchanged cluster for a report this often. */
export const REPORT_INTERVAL_MS = 300_000;
/**
 * A cluster whose last health check is older than this counts as silent. The margin allows for a slow clock, or for two
 * missed reports.
 */
export const SILENT_AFTER_MS = REPORT_INTERVAL_MS + CLOCK_SKEW_MAX_MS;
/** The agents read their token every 20 seconds, and give the leader another 40 to send the report that is due. */
const OVERDUE_AFTER_MS = REPORT_INTERVAL_MS + 90_000;
/** Once the last founder has registered, the members have this long to start and to send their first report. */
export const FORMING_MS = 120_000;
const YEAR_9999_MS = 253_370_764_800_000;

/**
 * Begins the reason of a machine whose member has failed. This is not a kind of announcement, because released agents and
 * services reject a kind that they do not know.
 */
export const FAILURE_PREFIX = "its member has failed: ";
const RUN_STATUS = "run `quorate status`, which says what to do";

const UNCHECKED: Cause = { code: "health_unknown", predicate: "has not been checked", advice: RUN_STATUS };

/** The announcements that mean that something is wrong. A waiting spare, for example, is no fault. */
const FAULTS: Partial<Record<Announcement["kind"], Omit<Cause, "advice">>> = {
  split: { code: "split", predicate: "is serving a second cluster" },
  "lost-writes": { code: "lost_writes", predicate: "has lost writes" },
  "no-quorum": { code: "member_cut_off", predicate: "has no quorum" },
  "cannot-report": { code: "cannot_report", predicate: "cannot report" },
};

export interface ReportedVerdict extends Omit<Verdict, "state"> {
  /** `silent` if no member has checked the cluster lately, and no machine announces a fault. */
  readonly state: ClusterState | "silent";
  /** Milliseconds since 1970. Undefined if no member has checked the cluster. */
  readonly checkedAt: number | undefined;
  /** Whether the last check is recent enough to tell the health of each member. */
  readonly isRecent: boolean;
  /** Whether the cluster has missed a report. It keeps its state until it counts as silent, but pages cast doubt on it. */
  readonly isOverdue: boolean;
  /** The findings that the members' own ports could not reveal, such as a failed backup. */
  readonly relayed: readonly Finding[];
}

export interface TokenMessages {
  readonly report: Report | undefined;
  /** When the report arrived. It caps the time of the check, in case the member's clock is ahead. */
  readonly reportedAt: number;
  /** When the last founder registered. Undefined if some are missing. */
  readonly completedAt?: number | undefined;
  /** The announcements that are still live. */
  readonly announcements: readonly Announcement[];
}

/**
 * Judges a cluster by what its token holds. The age is measured from the health check and not from the report, so that
 * neither a resize nor a replayed report makes an old check look recent. For a silent cluster, the findings of its last
 * check follow the one about the silence.
 */
export function judgeReport(messages: TokenMessages, now: number): ReportedVerdict {
  const { report, reportedAt, completedAt } = messages;
  const announcements = messages.announcements.filter((each) => !isCoveredBy(report, each));
  const health = report?.health;
  const checkedAt = health && Math.min(health.time, reportedAt);
  const isRecent = checkedAt !== undefined && now - checkedAt < SILENT_AFTER_MS;
  const faults = announcements.filter(isFault);
  const unused = new Set(faults);
  // Beside a machine's recent word, an old check says nothing about the members.
  const check = isRecent || faults.length === 0 ? health : undefined;
  const members = (report?.members ?? []).map((member) => {
    const checked = toMemberFacts(member, check);
    const own = faults.find(({ kind, name }) => kind === "no-quorum" && name === member.name);
    // An announcement does not overrule a later check that has seen the member serve.
    if (own === undefined || (checked.serves && own.time < (checkedAt ?? 0))) return checked;
    unused.delete(own);
    return addAnnouncement(checked, own);
  });
  const strangers = announcements.filter(({ name }) => members.every((member) => member.name !== name));
  const newcomers = strangers.filter((each) => each.kind === "waiting" || isFailure(each));
  for (const newcomer of newcomers) unused.delete(newcomer);
  const relayed = [...findCauses([...unused], explainAnnouncement), ...checkReport(report)];
  const isForming =
    report === undefined && announcements.some((each) => each.kind === "no-quorum" || isFailure(each));
  const judged = judgeCluster({
    hasAgents: true,
    isForming,
    size: report?.size,
    members: withoutLostQuorum(members),
    newcomers: newcomers.map(toNewcomer),
    alarms: health?.alarms ?? [],
    findings: relayed,
  });
  const isOverdue = report !== undefined && now - reportedAt >= OVERDUE_AFTER_MS;
  const verdict = { ...judged, checkedAt, isRecent, isOverdue, relayed };
  if (isRecent) return verdict;
  const isQuiet = faults.length === 0 && !isForming;
  const isNew = report === undefined && completedAt !== undefined && now - completedAt < FORMING_MS;
  if (isQuiet && isNew) return { ...verdict, state: "forming", findings: [] };
  const silence = createFinding(
    "cluster_silent",
    checkedAt === undefined
      ? "no member has reported the cluster's health"
      : `no member has reported since ${formatMinute(checkedAt)}`,
    "check that the members run under `quorate join`; `quorate status` shows why they cannot report",
  );
  // Without any check, the members are simply unknown, which is not worth a finding of its own.
  const findings = verdict.findings.filter(({ code }) => code !== "quorum_unknown");
  if (isQuiet) return { ...verdict, state: "silent", findings: [silence, ...findings] };
  return { ...verdict, findings: [...findings, silence] };
}

/** Returns the findings that make the cluster unhealthy. A token lists its warnings separately. */
export function listErrors({ findings }: ReportedVerdict): readonly Finding[] {
  return findings.filter(({ severity }) => severity === "error");
}

export function isFault({ kind }: Announcement): boolean {
  return kind in FAULTS;
}

/** Whether the report's check already accounts for a member's announcement, which is then no fault of its own. */
export function isCoveredBy(report: Report | undefined, { kind, name, time }: Announcement): boolean {
  if (report?.health === undefined || (kind !== "no-quorum" && kind !== "cannot-report")) return false;
  const member = report.members.find((each) => each.name === name);
  // A machine that has died or left cannot withdraw what it announced while it was a member.
  if (member === undefined) return time < report.health.time;
  // An agent cannot report through a member that does not serve.
  return kind === "cannot-report" && listUnhealthyMembers(report.health).includes(member.id);
}

function isFailure({ reason }: Announcement): boolean {
  return reason.startsWith(FAILURE_PREFIX);
}

function toMemberFacts(member: ReportedMember, health: Health | undefined): MemberFacts {
  const { id, name, isLearner, peerUrls } = member;
  const checked = health?.members.find((each) => each.id === id);
  const condition = checked && (checked.condition ?? toCondition(checked, isLearner, health?.hasQuorum));
  const leadership = health?.leader === id ? "leader" : "follower";
  const isLeaderless = checked?.state === "no-leader" && (checked.condition ?? "no-quorum") === "no-quorum";
  return {
    id,
    name: name || id,
    isLearner,
    addedAt: name === "" ? peerUrls.join(", ") : undefined,
    answers: name !== "" && condition !== "unreachable",
    hasFailed: condition === "failed",
    serves: condition === "healthy",
    isAdvancing: condition === "starting",
    isHidden: name !== "" && condition === undefined,
    claim: condition === "healthy" ? leadership : isLeaderless ? "no-leader" : undefined,
    cause: health !== undefined && name !== "" && checked === undefined ? UNCHECKED : undefined,
    failure: checked?.error === undefined ? undefined : { problem: checked.error },
    isCrashing: checked?.isCrashing,
    version: checked?.version,
    certificate: health && checked?.certificate && { ...checked.certificate, checkedAt: health.time },
  };
}

/** Translates the state of a member that was reported without a condition. The judge tells `stuck` from `no-quorum`. */
function toCondition(
  { state }: MemberHealth,
  isLearner: boolean,
  hasQuorum = false,
): MemberHealth["condition"] {
  if (state === "unreachable") return state;
  if (state === "no-leader" || !hasQuorum) return "no-quorum";
  return isLearner ? "starting" : "healthy";
}

function addAnnouncement(member: MemberFacts, announcement: Announcement): MemberFacts {
  const announced = { ...member, answers: true, serves: false, isHidden: false, cause: undefined };
  if (isFailure(announcement)) return { ...announced, hasFailed: true, ...toNewcomer(announcement) };
  // The others cannot reach a member that is cut off, but its own word shows that it runs.
  return { ...announced, hasFailed: false, isAdvancing: false, claim: "no-leader" };
}

/**
 * Takes back the last check's word that members serve, if announcements have since left too few voters for that. A
 * cluster without a quorum may have no running member that could report it.
 */
function withoutLostQuorum(members: readonly MemberFacts[]): readonly MemberFacts[] {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const absent = voters.filter(({ hasFailed, claim }) => hasFailed || claim === "no-leader");
  if (isMajority(voters.length - absent.length, voters.length)) return members;
  return members.map((member) => (member.serves ? { ...member, serves: false, claim: "no-leader" } : member));
}

function toNewcomer(announcement: Announcement): MachineFacts {
  const { name, reason } = announcement;
  return isFailure(announcement)
    ? { name, failure: { problem: reason.slice(FAILURE_PREFIX.length) } }
    : { name, waitingFor: reason };
}

function explainAnnouncement({ kind, reason }: Announcement): Cause | undefined {
  const fault = FAULTS[kind];
  return fault && { code: fault.code, predicate: `${fault.predicate}: ${reason}`, advice: RUN_STATUS };
}

/** Returns the findings for what the reporting agent has already judged. */
function checkReport(report: Report | undefined): readonly Finding[] {
  const { members = [], backupFault, healingFault } = report?.health ?? {};
  const findings = [
    ...findCauses(report?.members ?? [], ({ id }) =>
      members.some((each) => each.id === id && each.isAgentSilent) ? AGENT_SILENT : undefined,
    ),
  ];
  if (backupFault !== undefined) findings.push(createFinding("backup_failed", backupFault, RUN_STATUS));
  if (healingFault !== undefined) {
    const problem = `a new machine could not replace a member: ${healingFault}`;
    const advice = "correct that setting on each member, and run `quorate restart`";
    findings.push(createFinding("cannot_heal", problem, advice));
  }
  return findings;
}

export const AGENT_SILENT: Cause = {
  code: "agent_silent",
  predicate: "is running, but the agent does not answer",
  advice:
    "restart the member with `quorate join`; if that already runs there, open the agent's port in the firewall",
};

/**
 * Returns the word for a member on the page and in `?status`: its role if it is doing what it should, and otherwise its
 * health. There, `no-quorum` is called `no-leader`.
 */
export function getMemberCondition({ members, isRecent }: ReportedVerdict, id: string): MemberCondition {
  const member = members.find((each) => each.id === id);
  if (member === undefined || !isRecent || member.addedAt !== undefined) return "unknown";
  if (member.health === "healthy") return member.claim === "leader" ? "leader" : "follower";
  if (member.health === "starting" && member.isLearner) return "learner";
  return member.health === "no-quorum" ? "no-leader" : member.health;
}

export type MemberCondition = "leader" | "follower" | "learner" | "no-leader" | "unknown" | SickWord;
type SickWord = Exclude<MemberHealthWord, "healthy" | "no-quorum">;

/**
 * Returns when a certificate expires, in milliseconds since 1970. The result is undefined without a certificate, and
 * for the year 9999, which means "never" (RFC 5280 §4.1.2.5).
 */
export function findExpiry(certificate: MemberHealth["certificate"]): number | undefined {
  return certificate !== undefined && certificate.until < YEAR_9999_MS ? certificate.until : undefined;
}

/**
 * Returns the IDs of the members that clients should avoid. Without a quorum the list is empty, because then no member
 * is better than another.
 */
export function listUnhealthyMembers(health: Health | undefined): readonly string[] {
  if (health?.hasQuorum !== true) return [];
  const isCorrupt = (id: string): boolean =>
    health.alarms.some(({ member, type }) => member === id && type === "CORRUPT");
  return health.members.flatMap(({ id, state }) => (state !== "up" || isCorrupt(id) ? [id] : [])).toSorted();
}
