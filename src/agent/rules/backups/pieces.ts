/**
 * Continuous backup stores the writes after a full backup as a chain of pieces. These rules say how far a chain reaches,
 * when it is too far behind, and when it expires. docs/internals/backups.md explains them. Pure.
 */

import * as v from "valibot";
import type { PrunedBackups } from "#backup/retention.ts";
import { comparePositions, type LogPosition } from "#etcd-api/peers/log-position.ts";
import type { InferReadonly } from "#lib/schema.ts";
import { BACKUP_NAME, COUNT, LOG_POSITION, PROSE, TIME } from "../schemas.ts";

/** The backup to which a chain belongs. Both values are known before that backup has been stored. */
export interface ChainId {
  readonly clusterId: string;
  readonly time: number;
}

/** A state of a cluster. The state has every write up to `revision`, and also every write up to `lastEntry`. */
export interface HistoryPoint {
  /** In milliseconds since 1970, by the clock of the machine that has stored it. */
  readonly time: number;
  readonly revision: number;
  readonly lastEntry: LogPosition;
}

/** The facts in a piece's name. It has every revision from `firstRevision` to `revision`, which arrived at `time`. */
export interface PieceInfo extends HistoryPoint {
  readonly firstRevision: number;
}

export interface ListedPiece extends PieceInfo {
  readonly name: string;
  readonly bytes: number;
}

/** The state that a backup has once its pieces are applied. */
export const REACH = v.object({
  time: TIME,
  revision: COUNT,
  lastEntry: LOG_POSITION,
  /** The size of those pieces. */
  bytes: COUNT,
  /** Set if the next revision exists, but is later than the one that was asked for. */
  isAtTarget: v.optional(v.boolean()),
  /** Set if that next revision has arrived late, so that it may have been written before the target after all. */
  doubt: v.optional(PROSE),
  /** Set if no piece is applied, and the backup's own writes after `revision` are left out. */
  isRewound: v.optional(v.boolean()),
  /** Set if the cluster has since lost the end of this chain. */
  rollback: v.optional(PROSE),
  /** Why the chain cannot be followed any further, although it goes on. */
  problem: v.optional(PROSE),
});
export type Reach = InferReadonly<typeof REACH>;

/** Returns the state that a restore of this backup produces. */
export function getReach(backup: HistoryPoint & { readonly reach?: Reach | undefined }): HistoryPoint {
  return backup.reach ?? backup;
}

/**
 * Returns the pieces that continue a backup without a gap, in order, and the state that they lead to. Pieces may overlap
 * the backup, because their watch starts at a revision that was read before the snapshot.
 */
export function followChain<Piece extends ListedPiece>(
  backup: HistoryPoint,
  listed: readonly Piece[],
): { readonly pieces: readonly Piece[]; readonly reach: Reach } {
  const pieces: Piece[] = [];
  let reach = startReach(backup);
  const unique = new Map(listed.map((piece) => [piece.name, piece]));
  const sorted = [...unique.values()]
    .filter(({ revision }) => revision > backup.revision)
    .toSorted((a, b) => a.firstRevision - b.firstRevision);
  for (const [at, piece] of sorted.entries()) {
    if (piece.firstRevision > reach.revision + 1) {
      const problem = `the pieces with the revisions ${reach.revision + 1} to ${piece.firstRevision - 1} are missing`;
      return { pieces, reach: { ...reach, problem } };
    }
    // One recorder never repeats a revision, and pieces of two recorders may belong to different histories.
    const next = sorted[at + 1];
    if (next !== undefined && next.firstRevision <= piece.revision)
      return { pieces, reach: { ...reach, problem: `two pieces overlap at revision ${next.firstRevision}` } };
    pieces.push(piece);
    reach = extendReach(reach, piece);
  }
  return { pieces, reach };
}

/** Allows for the rounding of a backup's time, and for the usual difference between two machines' clocks. */
const ORDER_MARGIN_MS = 2000;

/** Whether this time is certainly after the state `end`. */
export function isLater(time: number, end: HistoryPoint): boolean {
  return time > end.time + ORDER_MARGIN_MS;
}

/**
 * Returns the first backup that shows that the cluster has lost the state `end`, as it does if its disks are rolled back.
 * Such a backup is later, and yet has a lower revision.
 */
export function findRollback<
  Backup extends ChainId & HistoryPoint & { readonly isOfStoppedMember?: boolean | undefined },
>(owner: ChainId, end: HistoryPoint, listed: readonly Backup[]): Backup | undefined {
  return listed
    .filter(({ clusterId, isOfStoppedMember }) => clusterId === owner.clusterId && !isOfStoppedMember)
    .filter(({ time, revision }) => isLater(time, end) && revision < end.revision)
    .toSorted((a, b) => a.time - b.time)[0];
}

/** Returns the state of a backup without any of its pieces. */
export function startReach({ time, revision, lastEntry }: HistoryPoint): Reach {
  return { time, revision, lastEntry, bytes: 0 };
}

/** Returns the state after one more piece, or after the first part of one. */
export function extendReach(reach: Reach, next: HistoryPoint & { readonly bytes: number }): Reach {
  return {
    time: Math.max(reach.time, next.time),
    revision: next.revision,
    lastEntry: comparePositions(next.lastEntry, reach.lastEntry) > 0 ? next.lastEntry : reach.lastEntry,
    bytes: reach.bytes + next.bytes,
  };
}

export interface ChainStart extends ChainId, HistoryPoint {
  /** The time between two pieces. */
  readonly intervalMs: number;
}

export interface ChainProgress {
  /** The last revision that has been stored. */
  readonly revision: number;
  /** The last revision that has arrived. */
  readonly receivedRevision?: number;
  /** Every write up to this time has been stored. */
  readonly completeAt: number;
  readonly pieces: number;
  /** The last failure, until the chain advances again. */
  readonly problem?: string | undefined;
}

/** The part of a machine's status that describes continuous backup to its destination. */
export const PIECE_STATUS = v.object({
  /** `--backup-piece-interval` */
  intervalMs: COUNT,
  /**
   * The destination has every write that is older than this. Undefined for a short time after the agent's start, until
   * the agent has found out.
   */
  lagMs: v.optional(COUNT),
  /** The name of the backup whose pieces this machine stores, as long as it keeps up. */
  backup: v.optional(BACKUP_NAME),
  /** Why this machine's last piece or chain has failed. */
  problem: v.optional(PROSE),
});
export type PieceStatus = InferReadonly<typeof PIECE_STATUS>;

/**
 * How much later than its interval a piece may be. After the first time a new backup is due, and after the second an
 * operator is told, because that backup has not helped.
 */
export const LATE_MS = { chain: 60_000, warning: 180_000 };

/** Whether continuous backup is so far behind that an operator should know. */
export function isLagging(status: PieceStatus | undefined): boolean {
  return status?.lagMs !== undefined && status.lagMs > status.intervalMs + LATE_MS.warning;
}

const CHAIN_KEPT_MS = 2 * 86_400_000;

/**
 * Returns the chains to remove after a new backup. A chain expires as a whole, because it is useless without its first
 * piece.
 * @param heldNames The backups that an unfinished restore needs.
 */
export function selectExpiredChains<Chain extends ChainId>(
  chains: readonly Chain[],
  { saved, kept, removed }: PrunedBackups<ChainId & { readonly name: string }>,
  heldNames: readonly string[],
): Chain[] {
  // With a long `--backup-interval`, the previous backup is old although its chain has only just ended.
  const newest = kept.filter(({ clusterId }) => clusterId === saved.clusterId).slice(0, 2);
  return chains.filter((chain) => {
    const isOwner = (backup: ChainId): boolean => isSameChain(backup, chain);
    const isOld = chain.time < saved.time - CHAIN_KEPT_MS;
    const backup = kept.find(isOwner);
    // A recent chain without a backup may belong to one that another machine is still uploading.
    if (backup === undefined) return isOld || removed.some(isOwner);
    const isNeeded = newest.includes(backup) || heldNames.includes(backup.name);
    // Another cluster's chains stay as long as their backups, because that cluster may still be running.
    return isOld && !isNeeded && chain.clusterId === saved.clusterId;
  });
}

function isSameChain(a: ChainId, b: ChainId): boolean {
  return a.clusterId === b.clusterId && a.time === b.time;
}
