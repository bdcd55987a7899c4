/**
 * Decides when a member checks its cluster's health, and which changes are worth a report. Pure.
 * docs/internals/upkeep.md, "Reports", explains the rules.
 */

import {
  countReportedVoters,
  type ReportContent,
  type ReportFacts,
} from "#discovery-api/client/signed/next-report.ts";
import { judgeMember, type MemberEvidence } from "#discovery-api/health/member-health.ts";
import {
  type Health,
  hasSameMembers,
  type MemberHealth,
  type ReportedMember,
} from "#discovery-api/signed/messages.ts";
import { toReportedText } from "#discovery-api/signed/parse-message.ts";
import { REPORT_INTERVAL_MS } from "#discovery-api/signed/reported-health.ts";
import { formatProblem, type Problem } from "#lib/errors.ts";
import { isMajority } from "#lib/quorum.ts";
import {
  type BackupSummary,
  findBackupSetting,
  type MemberBackups,
  summarizeBackups,
} from "../backups/summarize-backups.ts";

/** How often the watching member checks the members' health. */
const CHECK_MS = 6000;
/**
 * A member without a quorum waits this long before it reports an outage, so that an election can end, or a majority
 * elsewhere can report first.
 */
const OUTAGE_MS = 14_000;
/**
 * The rate limit for reports of health changes. A member may send this many in a row, which covers two rolling restarts
 * of seven members, and regains one every REFILL_MS. The last four are reserved for bad news.
 */
const BURST = { bad: 44, other: 40 };
const REFILL_MS = REPORT_INTERVAL_MS / 2;

/** A report has room for this many characters of a problem, so that its advice still fits. */
const PROBLEM_LENGTH_MAX = 110;

export interface MemberCheck extends Omit<MemberHealth, "state" | "condition"> {
  /**
   * - `has-leader`: it serves, or is a learner that follows a leader.
   * - `no-leader`: it says that it has no leader.
   * - `not-serving`: it starts or is stuck, so it cannot tell whether there is a leader.
   * - `answers`: its peer port responds, and nothing more is known.
   * - `down`: it does not run, or cannot be reached.
   */
  readonly result: "has-leader" | "no-leader" | "not-serving" | "answers" | "down";
  /** Undefined if the result is `answers`. */
  readonly evidence?: MemberEvidence | undefined;
  readonly agentPort?: number | undefined;
  readonly backups?: MemberBackups | undefined;
}

export interface HealthIo {
  /** The IDs of this member and its cluster, in lower-case hex. */
  readonly id: string;
  readonly clusterId: string;
  /** Identifies the secret of the token that gets the reports. */
  readonly secretId: string;
  readonly agentPort: () => number | undefined;
  readonly check: (members: readonly ReportedMember[]) => Promise<readonly MemberCheck[]>;
  readonly healingFault: () => Problem | undefined;
  /** Milliseconds since 1970. */
  readonly date: () => number;
}

type Findings = Pick<ReportContent, "members" | "health" | "lastBackup">;

export class HealthWatch {
  readonly #io: HealthIo;
  #now = 0;
  #last:
    | { at: number; time: number; members: readonly ReportedMember[]; seen: readonly MemberCheck[] }
    | undefined;
  /** The result of the last `observe`, if this member watches the others. */
  #health: Health | undefined;
  /**
   * Set while this member has no quorum and does not watch the others. It then reports nothing, not even a change of
   * its port.
   */
  #isMuted = false;
  #quorumAt = 0;
  #busyUntil = 0;

  constructor(io: HealthIo) {
    this.#io = io;
  }

  /** Sets the current time. @param now The reporter's own time, in milliseconds since its start. */
  advance(now: number): void {
    this.#now = now;
  }

  /**
   * Checks the members' health if that is this member's job. The leader does it, and so does the author of the last
   * health report, because the leader may have no reporter.
   */
  async observe(view: ReportFacts, last: Findings | undefined): Promise<void> {
    const { id } = this.#io;
    const { health } = last ?? {};
    if (!view.isOutage) this.#quorumAt = this.#now;
    // Stay quiet if the last report marks this member unhealthy: the others still have a quorum, and their view wins.
    const isReportedUp =
      health?.hasQuorum && health.members.some((each) => each.id === id && each.state === "up");
    const watches =
      view.isLeader || health === undefined || health.by === id || (view.isOutage && isReportedUp);
    this.#health = watches ? await this.#check(view, last, CHECK_MS) : undefined;
    this.#isMuted = view.isOutage === true && !watches;
  }

  /**
   * Returns an outage view with the members of the last report, if this member has lasting evidence that there is no
   * quorum.
   */
  async detectOutage({ members }: Pick<ReportContent, "members">): Promise<ReportFacts | undefined> {
    if (this.#now - this.#quorumAt < OUTAGE_MS) return undefined;
    const { id, clusterId } = this.#io;
    const { seen } = await this.#checkMembers(members, CHECK_MS);
    const own = seen.find((each) => each.id === id);
    if (seen.some(({ result }) => result === "has-leader")) return undefined;
    // A member that starts or is stuck cannot tell whether there is a leader. It may only report an outage if the
    // members whose role is unknown are too few to form a quorum.
    const unknown = members.filter((member) =>
      seen.some((each) => each.id === member.id && each.result === "answers"),
    );
    const isMinority = !isMajority(
      countReportedVoters({ members: unknown }),
      countReportedVoters({ members }),
    );
    return own?.result === "no-leader" || (own?.result === "not-serving" && isMinority)
      ? { clusterId, members, isLeader: false, isOutage: true }
      : undefined;
  }

  /** Whether this member knows of an important change that `last` lacks, and the rate limit allows a report. */
  hasNews(last: Findings): boolean {
    if (this.#isMuted) return false;
    const own = {
      members: this.#addPorts(last.members),
      health: this.#health ?? last.health,
      lastBackup: this.#summarizeBackups(last).lastBackup,
    };
    const known = listProblems(last);
    const problems = listProblems(own);
    const used = (this.#busyUntil - this.#now) / REFILL_MS + 1;
    if (problems.some((each) => !known.includes(each))) return used <= BURST.bad;
    const hasChanged =
      problems.length < known.length ||
      own.members.some(({ agentPort }, at) => agentPort !== last.members[at]?.agentPort) ||
      describeRoles(own.health) !== describeRoles(last.health) ||
      Math.abs((own.lastBackup ?? 0) - (last.lastBackup ?? 0)) >= REPORT_INTERVAL_MS;
    return hasChanged && used <= BURST.other;
  }

  /** Counts one report against the rate limit. Call it after a report that `hasNews` has caused. */
  countReport(): void {
    this.#busyUntil = Math.max(this.#now, this.#busyUntil) + REFILL_MS;
  }

  /** Makes a fresh check, and returns the health fields of a report. */
  async collectFindings(view: ReportFacts, last: Findings): Promise<Findings> {
    this.#health = await this.#check(view, last, 1);
    // During an outage, repeat the last report's alarms. They cannot change without a quorum, and that report may be
    // the only record of them.
    const alarms = view.isOutage ? (last.health?.alarms ?? []) : this.#health.alarms;
    return {
      members: this.#addPorts(last.members),
      health: { ...this.#health, alarms },
      lastBackup: this.#summarizeBackups(last).lastBackup,
    };
  }

  #summarizeBackups(last: Findings | undefined, checks = this.#health && this.#last?.seen): BackupSummary {
    const { secretId, date } = this.#io;
    const lastBackup = last?.lastBackup;
    if (checks === undefined) return { lastBackup, backupFault: undefined };
    const members = checks.map(({ backups }) => backups);
    return summarizeBackups(members, { secretId, lastBackup }, date());
  }

  /**
   * Adds the agents' ports. A port only changes when its own agent has just reported it, so that reporters with
   * different routes do not undo each other's changes.
   */
  #addPorts(members: readonly ReportedMember[]): readonly ReportedMember[] {
    if (this.#health?.hasQuorum === false) return members;
    const checks = this.#health === undefined ? [] : (this.#last?.seen ?? []);
    return members.map((member) => {
      const isOwn = member.id === this.#io.id;
      const agentPort = isOwn ? this.#io.agentPort() : checks.find(({ id }) => id === member.id)?.agentPort;
      return agentPort === undefined ? member : { ...member, agentPort };
    });
  }

  async #check(
    { members, isOutage, leader, alarms = [] }: ReportFacts,
    last: Findings | undefined,
    maxAgeMs: number,
  ): Promise<Health> {
    const { time, seen } = await this.#checkMembers(members, maxAgeMs);
    const fault = this.#io.healingFault();
    return {
      time,
      by: this.#io.id,
      hasQuorum: !isOutage,
      leader,
      members: seen.map((check) => {
        const { result, evidence, agentPort: _, backups: __, ...facts } = check;
        const condition = evidence && judgeMember(evidence, !isOutage);
        return { ...facts, state: toState(result, isOutage), condition };
      }),
      alarms,
      healingFault: fault && summarizeFault(fault),
      backupFault: this.#summarizeBackups(last, seen).backupFault,
      backups: findBackupSetting(seen.map(({ backups }) => backups)),
    };
  }

  async #checkMembers(
    members: readonly ReportedMember[],
    maxAgeMs: number,
  ): Promise<{ time: number; seen: readonly MemberCheck[] }> {
    const last = this.#last;
    const at = this.#now;
    if (last !== undefined && at - last.at < maxAgeMs && hasSameMembers(last.members, members)) return last;
    const time = this.#io.date();
    this.#last = {
      at,
      time,
      members,
      seen: await this.#io.check(members.filter(({ name }) => name !== "")),
    };
    return this.#last;
  }
}

/** Only a member that is `up` stays in DNS. */
function toState(result: MemberCheck["result"], isOutage = false): MemberHealth["state"] {
  if (result === "down") return "unreachable";
  if (isOutage || result === "no-leader") return "no-leader";
  return result === "not-serving" ? "unreachable" : "up";
}

function summarizeFault({ problem, advice }: Problem): string {
  const isLong = advice !== undefined && problem.length > PROBLEM_LENGTH_MAX;
  return toReportedText(
    formatProblem({ problem: isLong ? `${problem.slice(0, PROBLEM_LENGTH_MAX)}...` : problem, advice }),
  );
}

/** Lists a report's problems for comparison. It leaves out sizes and times, which change constantly. */
function listProblems({ health }: Findings): readonly string[] {
  const { hasQuorum = true, members = [], alarms = [], healingFault, backupFault } = health ?? {};
  return [
    ...(hasQuorum ? alarms.map(({ member, type }) => `${member} ${type}`) : ["quorum"]),
    ...members.flatMap(({ id, state, condition }) => (state === "up" ? [] : [`${id} ${state} ${condition}`])),
    ...members.flatMap(({ id, isCrashing }) => (isCrashing ? [`${id} crashing`] : [])),
    ...(healingFault === undefined ? [] : ["healing"]),
    ...(backupFault === undefined ? [] : [backupFault]),
  ];
}

function describeRoles(health: Health | undefined): string {
  const versions = health?.members
    .map(({ id, version, protection, isAgentSilent = false }) =>
      [id, version, protection?.peer, protection?.client, isAgentSilent].join(" "),
    )
    .toSorted();
  return JSON.stringify([health?.leader, versions, health?.backups]);
}
