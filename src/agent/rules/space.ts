/**
 * Keeps room in the members' databases: when to compact, defragment and disarm the NOSPACE alarm, and whether a
 * newcomer's quota is large enough (docs/internals/upkeep.md). Pure.
 */

import { getQuotaShare, hasQuotaRoom } from "#discovery-api/health/check-space.ts";
import type { JoinRecord } from "#discovery-api/health/join-record.ts";
import { QUOTA_SHARES } from "#discovery-api/health/thresholds.ts";
import { formatMemberLabel } from "#discovery-api/signed/members.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import type { AutoCompaction } from "#etcd-core/config/v3-config.ts";
import { type Problem, RefusedError } from "#lib/errors.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { isKeepingUp, isServing, type MachineStatus, type MemberStatus } from "./machine-status.ts";
import { findJoiningLearner } from "./membership/decide-join.ts";

/** Another member of the cluster, as it is right now. */
export interface OtherMember {
  readonly member: ReportedMember;
  /** Whether its peer port accepts connections. */
  readonly isRunning: boolean;
  /** Undefined if its agent is silent. */
  readonly status: MachineStatus | undefined;
}

/** Far from the quota, a defragmentation must halve the file and free this much. */
const GAIN_BYTES_MIN = 100_000_000;
/** Near the quota, it must free this share of the quota. With a small quota, that replaces GAIN_BYTES_MIN. */
const GAIN_SHARE_MIN = 0.1;
/**
 * Far from the quota, defragment at most once a day. Every compaction can halve a database that then just grows back.
 */
const ROUTINE_PAUSE_MS = 86_400_000;
/**
 * The minimum pause between two defragmentations. Unless the database is full, the pause is also at least `factor`
 * times as long as the last one took.
 */
const PAUSE = { minMs: 5000, factor: 10 };
/** The room for the member's next log segment. etcd may crash if its disk fills up during a defragmentation. */
const RESERVE_BYTES = 64_000_000;
/** A member that is further behind is still catching up. */
const LAG_ENTRIES_MAX = 1000;

export interface PastDefragmentation {
  readonly agoMs: number;
  readonly tookMs: number;
  /**
   * Set if the database was still full afterwards. It is the member's compact revision at the start of that
   * defragmentation.
   */
  readonly futileRevision: number | undefined;
}

/** `--maintenance-window`. The bounds are minutes since midnight in UTC. If the end is the lower one, it is on the next day. */
export interface MaintenanceWindow {
  readonly text: string;
  readonly start: number;
  readonly end: number;
}

const DAY_MINUTES = 1440;

/** Parses a range such as `22:30-04:00`. @throws Error */
export function parseMaintenanceWindow(text: string): MaintenanceWindow {
  const [start, end, extra] = text.split("-").map((time) => {
    const [, hours, minutes] = /^(\d\d?):([0-5]\d)$/.exec(time) ?? [];
    return Number(hours) * 60 + Number(minutes);
  });
  if (
    start === undefined ||
    end === undefined ||
    extra !== undefined ||
    !(start < DAY_MINUTES && end <= DAY_MINUTES)
  )
    throw new Error("expected a daily range in UTC, such as 02:00-04:00");
  if (start === end)
    throw new Error("expected an end that differs from the start; to allow any time, leave it out");
  return { text, start, end };
}

/** Whether a routine defragmentation may begin. @param dateMs Milliseconds since 1970. */
export function isInWindow(window: MaintenanceWindow | undefined, dateMs: number): boolean {
  if (window === undefined) return true;
  const { start, end } = window;
  const minute = Math.floor(dateMs / 60_000) % DAY_MINUTES;
  return start < end ? minute >= start && minute < end : minute >= start || minute < end;
}

/**
 * Whether a defragmentation is worthwhile and due.
 * @param isFull Whether the NOSPACE alarm is raised.
 * @param allowsRoutine False outside the maintenance window, where only curing or preventing that alarm counts.
 */
export function needsDefragmentation(
  member: MemberStatus,
  isFull: boolean,
  last: PastDefragmentation | undefined,
  allowsRoutine = true,
): boolean {
  const { dbBytes = 0, dbInUseBytes = dbBytes, quotaBytes = Number.POSITIVE_INFINITY } = member;
  const { agoMs = Number.POSITIVE_INFINITY, tookMs = 0 } = last ?? {};
  if (agoMs < PAUSE.minMs) return false;
  const share = getQuotaShare(member);
  if (isFull && share >= QUOTA_SHARES.full) {
    // Without writes, etcd does not count the pages that a compaction has freed. So try once after each compaction to
    // see the gain.
    const isUntried = last?.futileRevision !== (member.compactRevision ?? 0);
    return isUntried || dbInUseBytes < QUOTA_SHARES.full * quotaBytes;
  }
  if (agoMs < PAUSE.factor * tookMs) return false;
  const gainBytes = dbBytes - dbInUseBytes;
  if (share >= QUOTA_SHARES.warn) return gainBytes >= GAIN_SHARE_MIN * quotaBytes;
  if (!allowsRoutine) return false;
  // Skip routine defragmentations in a single-member cluster, because its clients have no other member to use
  // meanwhile.
  if (member.cluster?.members.length === 1 || agoMs < ROUTINE_PAUSE_MS) return false;
  return gainBytes >= Math.max(dbBytes / 2, Math.min(GAIN_BYTES_MIN, GAIN_SHARE_MIN * quotaBytes));
}

/**
 * Checks that the disk has room for a copy of the database, which a defragmentation writes before it removes the
 * original.
 */
export function checkRoomForCopy({ member, freeBytes }: MachineStatus): Problem | undefined {
  const requiredBytes = (member?.dbInUseBytes ?? 0) + RESERVE_BYTES;
  if (freeBytes >= requiredBytes) return undefined;
  return {
    problem: `a defragmentation needs ${formatHumanBytes(requiredBytes)} of free space, but the disk has ${formatHumanBytes(freeBytes)}`,
    advice: "free some space on the disk of its data directory, or enlarge the disk",
  };
}

/**
 * Whether a defragmentation must wait for a running backup. The backup's snapshot shares the disk with the copy, and
 * etcd pauses until the snapshot is written. A full database only waits if the disk has no room for both.
 */
export function mustWaitForBackup(own: MachineStatus, isFull: boolean): boolean {
  const freeBytes = own.freeBytes - (own.member?.dbBytes ?? 0);
  return !isFull || checkRoomForCopy({ ...own, freeBytes }) !== undefined;
}

/**
 * Returns why this machine's member must not be defragmented now, or undefined if it may be. While the database is
 * full, it does not wait for members that are down: the pause costs no writes then, and the alarm would keep those
 * members from being replaced.
 */
export function findReasonToWait(
  own: MachineStatus,
  others: readonly OtherMember[],
  isFull: boolean,
): string | undefined {
  for (const { member, isRunning, status } of others) {
    const label = formatMemberLabel(member);
    if (status?.isDefragmenting) return `${label} is being defragmented`;
    if (isFull && (status !== undefined || !isRunning || member.isLearner)) continue;
    if (status === undefined) return `the agent of ${label} does not answer`;
    if (status.activity.type === "stopping" || status.attempts.length > 0) return `${label} is about to stop`;
    if (!(member.isLearner ? isKeepingUp(status) : isServing(status.member)))
      return `${label} is not healthy`;
    const lag = (own.member?.appliedIndex ?? 0) - (status.member?.appliedIndex ?? 0);
    if (lag > LAG_ENTRIES_MAX) return `${label} is still catching up`;
  }
  const voters = 1 + others.filter(({ member }) => !member.isLearner).length;
  if (!isFull && voters < (own.size ?? 0)) return `the cluster has only ${voters} of its ${own.size} voters`;
  return undefined;
}

/**
 * Picks the next leader. The voter with the smallest database has probably been defragmented already, so the leadership
 * need not move again.
 */
export function chooseSuccessor(others: readonly OtherMember[]): OtherMember | undefined {
  const getSize = ({ status }: OtherMember): number => status?.member?.dbBytes ?? 0;
  return others
    .filter(({ member, status }) => !member.isLearner && isServing(status?.member))
    .toSorted((a, b) => getSize(a) - getSize(b))[0];
}

type DisarmDecision =
  | { readonly type: "disarm" }
  | { readonly type: "wait"; readonly reason: string }
  /** A joining learner has filled up under its quota. etcd cannot defragment a learner, so it has to join again. */
  | { readonly type: "remove"; readonly member: ReportedMember };

/**
 * Decides whether to disarm the NOSPACE alarm. Call it only for a leader that has room itself. It does not wait for a
 * member that is down: if that member returns with a full database, it raises the alarm again.
 */
export function decideDisarm(others: readonly OtherMember[], record: JoinRecord | undefined): DisarmDecision {
  let learner: ReportedMember | undefined;
  for (const { member, isRunning, status } of others) {
    if (status?.member?.dbBytes === undefined) {
      if (!isRunning || member.isLearner) continue;
      return { type: "wait", reason: `the size of the database of ${formatMemberLabel(member)} is unknown` };
    }
    if (hasQuotaRoom(status.member) || status.member.isQuotaLifted) continue;
    if (findJoiningLearner({ members: [member], record }) === undefined)
      return { type: "wait", reason: `the database of ${formatMemberLabel(member)} is still full` };
    learner = member;
  }
  return learner === undefined ? { type: "disarm" } : { type: "remove", member: learner };
}

/**
 * The compactable revision rises in this many steps per retention, because every compaction reads the whole database.
 */
const STEPS = 20;

/**
 * Knows which revisions the member's `--auto-compaction-retention` allows to be compacted.
 * etcd compacts only once per period, so it keeps up to twice the history that was asked for. Revisions carry no time,
 * so the agent notes them as they pass, by its monotonic clock.
 */
export class RevisionHistory {
  readonly #retention: AutoCompaction | undefined;
  /** The oldest comes first. */
  #samples: readonly { readonly atMs: number; readonly revision: number }[] = [];

  /** @param retention Undefined if the member keeps all of its history. */
  constructor(retention: AutoCompaction | undefined) {
    this.#retention = retention;
  }

  /**
   * Records the member's current revision, and returns the highest revision that may be compacted, or 0.
   * @param nowMs A time at which the member had already reached this revision.
   */
  advance(nowMs: number, revision: number): number {
    const retention = this.#retention;
    if (retention === undefined) return 0;
    if (retention.mode === "revision") {
      const step = Math.ceil(retention.revisions / STEPS);
      return Math.max(0, Math.floor((revision - retention.revisions) / step) * step);
    }
    const newest = this.#samples.at(-1);
    if (newest === undefined || nowMs - newest.atMs >= retention.periodMs / STEPS)
      this.#samples = [...this.#samples, { atMs: nowMs, revision }];
    const expired = this.#samples.findLastIndex(({ atMs }) => nowMs - atMs >= retention.periodMs);
    if (expired < 0) return 0;
    this.#samples = this.#samples.slice(expired);
    return this.#samples[0]?.revision ?? 0;
  }
}

/**
 * Throws if the cluster's database does not fit this machine's quota, because its member would raise the NOSPACE alarm
 * for the whole cluster. A machine with the same quota as the voters always passes, because a full cluster must still
 * be able to replace members.
 * @throws RefusedError incompatible
 */
export function checkQuota(quotaBytes: number, voters: readonly MemberStatus[]): void {
  const isTooSmall = ({
    dbBytes = 0,
    quotaBytes: theirs = Number.POSITIVE_INFINITY,
  }: MemberStatus): boolean => quotaBytes < theirs && dbBytes >= QUOTA_SHARES.full * quotaBytes;
  const [smallest] = voters.toSorted((a, b) => (a.dbBytes ?? 0) - (b.dbBytes ?? 0));
  if (smallest === undefined || !voters.every(isTooSmall)) return;
  throw new RefusedError(
    "incompatible",
    `this machine's quota of ${formatHumanBytes(quotaBytes)} is too small for the cluster's database of ${formatHumanBytes(smallest.dbBytes ?? 0)}, so the cluster was not changed`,
    { advice: `set --quota-backend-bytes to ${smallest.quotaBytes ?? -1}, as on the members` },
  );
}
