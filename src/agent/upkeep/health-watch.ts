/**
 * Decides when a member checks its cluster's health, and which changes are worth a report. Pure.
 * docs/internals/replacement.md, "Health", explains the rules.
 */

import { type ClusterView, type ReportContent, votersIn } from "#client/signed/next-report.ts";
import { REPORT_INTERVAL_MS } from "#wire/signed/judge-health.ts";
import {
  type BackupState,
  type Health,
  type MemberHealth,
  type ReportedMember,
  sameMembers,
} from "#wire/signed/messages.ts";
import { reportedText } from "#wire/signed/parse-message.ts";
import type { BackupResults } from "../backup/backup-results.ts";

/** How often the members are checked, by the member that watches them. */
const CHECK_MS = 6000;
/** A member without a quorum waits this long, so that an election ends, or a majority elsewhere reports first. */
const OUTAGE_MS = 14_000;
/**
 * A member may report this many changes of health at once, which covers two rolling restarts of seven members. It regains
 * one every REFILL_MS. The last four are for bad news.
 */
const BURST = { bad: 44, other: 40 };
const REFILL_MS = REPORT_INTERVAL_MS / 2;

export interface Sighting extends Omit<MemberHealth, "state"> {
  /** Whether its peer URL answers as a member of this cluster. */
  readonly answers: boolean;
  /** Whether it also answers clients. */
  readonly serves: boolean;
  /** Undefined if its metrics are unavailable. */
  readonly hasLeader: boolean | undefined;
}

export interface HealthPort {
  /** The IDs of this member and its cluster, in lower-case hex. */
  readonly id: string;
  readonly clusterId: string;
  readonly backups: BackupResults;
  readonly look: (members: readonly ReportedMember[]) => Promise<readonly Sighting[]>;
  readonly healingFault: () => string | undefined;
  /** Milliseconds since 1970. */
  readonly date: () => number;
}

type Findings = Pick<ReportContent, "health" | keyof BackupState>;

export class HealthWatch {
  readonly #port: HealthPort;
  #now = 0;
  #last:
    | { at: number; time: number; members: readonly ReportedMember[]; seen: readonly Sighting[] }
    | undefined;
  /** The result of the last `observe`, if this member watches the others. */
  #health: Health | undefined;
  /** A member without a quorum that does not watch has nothing to say, not even about its backups. */
  #isMuted = false;
  #quorumAt = 0;
  #busyUntil = 0;

  constructor(port: HealthPort) {
    this.#port = port;
  }

  /** @param now The reporter's own time, in milliseconds since its start. */
  advance(now: number): void {
    this.#now = now;
  }

  /** The leader watches the members. So does the author of the last check, because the leader may have no reporter. */
  async observe(view: ClusterView, last: Findings | undefined): Promise<void> {
    const { id } = this.#port;
    const { health } = last ?? {};
    if (!view.isOutage) this.#quorumAt = this.#now;
    // A majority that has listed this member as unhealthy knows better.
    const isCountedOn =
      health?.hasQuorum && health.members.some((each) => each.id === id && each.state === "up");
    const watches =
      view.isLeader || health === undefined || health.by === id || (view.isOutage && isCountedOn);
    this.#health = watches ? await this.#check(view, CHECK_MS) : undefined;
    this.#isMuted = view.isOutage === true && !watches;
  }

  /** @returns a view with the members of the last report, if this member has lasting evidence that there is no quorum. */
  async outage({ members }: Pick<ReportContent, "members">): Promise<ClusterView | undefined> {
    if (this.#now - this.#quorumAt < OUTAGE_MS) return undefined;
    const { id, clusterId } = this.#port;
    const { seen } = await this.#look(members, CHECK_MS);
    const own = seen.find((each) => each.id === id);
    if (own?.answers !== true || seen.some(({ hasLeader }) => hasLeader)) return undefined;
    // After a restart without a quorum, etcd serves no metrics.
    const answering = members.filter((member) => seen.some((each) => each.id === member.id && each.answers));
    const isMinority = votersIn({ members: answering }) <= votersIn({ members }) / 2;
    return own.hasLeader === false || isMinority
      ? { clusterId, members, isLeader: false, isOutage: true }
      : undefined;
  }

  /** Whether this member knows something that matters and that `last` lacks, and may still report it. */
  hasNews(last: Findings): boolean {
    if (this.#isMuted) return false;
    const { backups, date } = this.#port;
    const own = { health: this.#health ?? last.health, ...backups.mergedWith(last, date()) };
    const [known, troubles] = [troublesOf(last), troublesOf(own)];
    const used = (this.#busyUntil - this.#now) / REFILL_MS + 1;
    if (troubles.some((each) => !known.includes(each))) return used <= BURST.bad;
    const backupAt = (state: BackupState): number => state.backupFailure?.time ?? state.lastBackup ?? 0;
    const hasChanged =
      troubles.length < known.length ||
      rolesOf(own.health) !== rolesOf(last.health) ||
      backupAt(own) - backupAt(last) >= REPORT_INTERVAL_MS;
    return hasChanged && used <= BURST.other;
  }

  /** Call this after a report that `hasNews` has caused. */
  spend(): void {
    this.#busyUntil = Math.max(this.#now, this.#busyUntil) + REFILL_MS;
  }

  /** Returns the fields of a report, from a check that has just been made. */
  async findings(view: ClusterView, last: Findings): Promise<Findings> {
    const { backups, date } = this.#port;
    this.#health = await this.#check(view, 1);
    // Alarms need a quorum to change, and the last report may be the only record of them.
    const alarms = view.isOutage ? (last.health?.alarms ?? []) : this.#health.alarms;
    return { health: { ...this.#health, alarms }, ...backups.mergedWith(last, date()) };
  }

  async #check({ members, isOutage, leader, alarms = [] }: ClusterView, maxAgeMs: number): Promise<Health> {
    const { time, seen } = await this.#look(members, maxAgeMs);
    const fault = this.#port.healingFault();
    return {
      time,
      by: this.#port.id,
      hasQuorum: !isOutage,
      leader,
      members: seen.map(({ answers, serves, hasLeader, ...facts }) => {
        const isLeaderless = answers && (isOutage || hasLeader === false);
        return { ...facts, state: isLeaderless ? "no-leader" : answers && serves ? "up" : "unreachable" };
      }),
      alarms,
      healingFault: fault && reportedText(fault),
    };
  }

  async #look(
    members: readonly ReportedMember[],
    maxAgeMs: number,
  ): Promise<{ time: number; seen: readonly Sighting[] }> {
    const [last, at] = [this.#last, this.#now];
    if (last !== undefined && at - last.at < maxAgeMs && sameMembers(last.members, members)) return last;
    const time = this.#port.date();
    this.#last = {
      at,
      time,
      members,
      seen: await this.#port.look(members.filter(({ name }) => name !== "")),
    };
    return this.#last;
  }
}

/** Leaves out sizes and times, which change all the time. */
function troublesOf({ health, backupFailure }: Findings): readonly string[] {
  const { hasQuorum = true, members = [], alarms = [], healingFault } = health ?? {};
  return [
    ...(hasQuorum ? alarms.map(({ member, type }) => `${member} ${type}`) : ["quorum"]),
    ...members.flatMap(({ id, state }) => (state === "up" ? [] : [`${id} ${state}`])),
    ...(healingFault === undefined ? [] : ["healing"]),
    ...(backupFailure === undefined ? [] : ["backup"]),
  ];
}

function rolesOf(health: Health | undefined): string {
  const versions = health?.members.map(({ id, version }) => `${id} ${version}`).toSorted();
  return JSON.stringify([health?.leader, versions]);
}
