/** Assesses a cluster's health. The discovery service, its pages and `quorate doctor` all use this one rule. Pure. */
import { plural } from "#lib/plural.ts";
import {
  type Announcement,
  CLOCK_SKEW_MAX_MS,
  type Health,
  type MemberHealth,
  type Report,
} from "./messages.ts";

/** The service asks an unchanged cluster for a report this often. */
export const REPORT_INTERVAL_MS = 300_000;
/**
 * A cluster whose last health check is older than this counts as silent. The margin allows for a slow clock, or for two
 * missed reports.
 */
export const SILENT_AFTER_MS = REPORT_INTERVAL_MS + CLOCK_SKEW_MAX_MS;
/**
 * A certificate's expiry is reported as a problem during the last tenth of its lifetime, but at most this long in
 * advance.
 */
const EXPIRY_NOTICE_MS_MAX = 30 * 86_400_000;
const YEAR_9999_MS = 253_370_764_800_000;

export interface HealthProblem {
  readonly kind:
    | "split"
    | "lost-writes"
    | "cannot-report"
    | "silent"
    | "quorum"
    | "alarm"
    | "member"
    | "agent"
    | "certificate"
    | "backup"
    | "vacancy";
  readonly text: string;
}

export interface HealthVerdict {
  readonly state: "healthy" | "degraded" | "silent";
  /** Milliseconds since 1970. Undefined if no member has checked the cluster. */
  readonly checkedAt: number | undefined;
  /** Sorted with the worst first. For a silent cluster, the problems from its last check follow the `silent` one. */
  readonly problems: readonly HealthProblem[];
}

/**
 * Assesses a cluster from its last report. The age is measured from the health check and not from the report, so that
 * neither a resize nor a replayed report makes an old check look recent.
 * @param reportedAt When the report arrived. It caps the time of the check, in case the member's clock is ahead.
 */
export function assessClusterHealth(report: Report, reportedAt: number, now: number): HealthVerdict {
  const checkedAt = report.health && Math.min(report.health.time, reportedAt);
  const problems = [...findProblems(report)];
  if (checkedAt !== undefined && now - checkedAt < SILENT_AFTER_MS)
    return { state: problems.length === 0 ? "healthy" : "degraded", checkedAt, problems };
  if (checkedAt === undefined) return { ...UNREPORTED, problems: [...UNREPORTED.problems, ...problems] };
  const text = `no member has reported since ${formatTime(checkedAt)}`;
  return { state: "silent", checkedAt, problems: [{ kind: "silent", text }, ...problems] };
}

/** The verdict on a cluster that no member has checked. */
export const UNREPORTED: HealthVerdict = {
  state: "silent",
  checkedAt: undefined,
  problems: [{ kind: "silent", text: "no member has reported the cluster's health" }],
};

/** The announcements that degrade a cluster, the worst first. */
const ANNOUNCED_FAULTS = [
  { announced: "split", kind: "split", phrase: "serves a second cluster" },
  { announced: "lost-writes", kind: "lost-writes", phrase: "reports lost writes" },
  { announced: "no-quorum", kind: "quorum", phrase: "has no quorum" },
  { announced: "cannot-report", kind: "cannot-report", phrase: "cannot report" },
] as const;

/** Whether the announcement says that something is wrong with the cluster. A waiting spare, for example, is no fault. */
export function isFault({ kind }: Announcement): boolean {
  return ANNOUNCED_FAULTS.some(({ announced }) => announced === kind);
}

/**
 * Returns the faults that machines have announced, with the worst first.
 * @param announcements The announcements that are still live.
 */
export function listAnnouncedFaults(announcements: readonly Announcement[]) {
  return ANNOUNCED_FAULTS.flatMap(({ announced, kind, phrase }) =>
    announcements
      .filter((each) => each.kind === announced)
      .map(({ name, reason }) => ({ kind, text: `${name} ${phrase}: ${reason}` })),
  );
}

/**
 * Adds the announced faults to a verdict. Any such fault makes the cluster degraded, even if it was silent before.
 * @param announcements The announcements that are still live.
 */
export function addAnnouncedFaults(
  verdict: HealthVerdict,
  announcements: readonly Announcement[],
): HealthVerdict {
  const faults = listAnnouncedFaults(announcements);
  if (faults.length === 0) return verdict;
  return { ...verdict, state: "degraded", problems: [...faults, ...verdict.problems] };
}

/**
 * Drops the `no-quorum` announcements of members that a recent report lists as unhealthy. The majority wrote that
 * report, so such a member is only cut off, and the cluster still has its quorum.
 */
export function dropCutOff(
  announcements: readonly Announcement[],
  report: Report,
  verdict: HealthVerdict,
): readonly Announcement[] {
  const unhealthyIds = hasRecentCheck(verdict) ? listUnhealthyMembers(report.health) : [];
  const cutOff = report.members.filter(({ id }) => unhealthyIds.includes(id));
  return announcements.filter(
    ({ kind, name }) => kind !== "no-quorum" || !cutOff.some((member) => member.name === name),
  );
}

/**
 * Returns the word that is shown for a verdict: its state, or `split`. The metrics count a split cluster as degraded
 * instead.
 */
export function getHealthLabel({ state, problems }: HealthVerdict): HealthVerdict["state"] | "split" {
  return problems[0]?.kind === "split" ? "split" : state;
}

/**
 * Returns when a certificate expires, in milliseconds since 1970. The result is undefined without a certificate, and
 * for the year 9999, which means "never" (RFC 5280 §4.1.2.5).
 */
export function findExpiry(certificate: MemberHealth["certificate"]): number | undefined {
  return certificate !== undefined && certificate.until < YEAR_9999_MS ? certificate.until : undefined;
}

/** Whether the last check is recent enough to tell the state of each member. */
export function hasRecentCheck({ problems }: HealthVerdict): boolean {
  return problems.every(({ kind }) => kind !== "silent");
}

/** Whether a certificate has expired, or soon will. @param time Milliseconds since 1970. */
export function needsRenewal(
  { from, until }: NonNullable<MemberHealth["certificate"]>,
  time: number,
): boolean {
  return until - time <= Math.min(EXPIRY_NOTICE_MS_MAX, (until - from) / 10);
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

/** Returns a member's role at the last check, or its state if it was not up. */
export function getMemberCondition({ health, members }: Report, id: string): MemberCondition {
  const state = health?.members.find((each) => each.id === id)?.state ?? "unknown";
  if (state !== "up") return state;
  if (members.find((each) => each.id === id)?.isLearner) return "learner";
  return health?.leader === id ? "leader" : "follower";
}

export type MemberCondition =
  | "leader"
  | "follower"
  | "learner"
  | "unknown"
  | Exclude<MemberHealth["state"], "up">;

function* findProblems({ health, members, size }: Report): Generator<HealthProblem> {
  const getName = (id: string): string => members.find((each) => each.id === id)?.name || `member ${id}`;
  if (health?.hasQuorum === false)
    yield {
      kind: "quorum",
      text: `the cluster has lost its quorum, or ${getName(health.by)} is cut off from it`,
    };
  for (const { member, type } of health?.alarms ?? [])
    yield { kind: "alarm", text: `${getName(member)} has raised the ${type} alarm` };
  const checked = new Map(health?.members.map((each) => [each.id, each]));
  for (const { id, name } of health === undefined ? [] : members) {
    const { state } = checked.get(id) ?? {};
    const uncheckedFault = name === "" ? "has not started" : "has not been checked";
    const fault = state ? FAULTS[state] : uncheckedFault;
    if (fault !== "") yield { kind: "member", text: `${getName(id)} ${fault}` };
  }
  for (const { id } of members) {
    if (checked.get(id)?.isAgentSilent)
      yield { kind: "agent", text: `${getName(id)} runs without its agent, or the agent's port is blocked` };
  }
  for (const { id } of members) {
    const { certificate } = checked.get(id) ?? {};
    if (certificate === undefined || health === undefined) continue;
    const leftMs = certificate.until - health.time;
    if (!needsRenewal(certificate, health.time)) continue;
    const text = `a certificate of ${getName(id)} ${leftMs < 0 ? "expired" : "expires"} at ${formatTime(certificate.until)}`;
    yield { kind: "certificate", text };
  }
  if (health?.backupFault !== undefined) yield { kind: "backup", text: health.backupFault };
  const vacancies = size - members.filter(({ isLearner }) => !isLearner).length;
  if (vacancies > 0) yield { kind: "vacancy", text: `waiting for ${plural(vacancies, "machine")} to join` };
}

const FAULTS = { up: "", "no-leader": "has no leader", unreachable: "is unreachable" };

function formatTime(ms: number): string {
  return new Date(ms).toISOString().replace(/T(\d\d:\d\d).*/, " $1 UTC");
}
