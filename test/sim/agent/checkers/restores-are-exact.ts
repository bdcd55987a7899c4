/**
 * A restore or a recovery from a backup yields exactly the revision that its plan has printed. It includes no write after
 * its target, and every earlier write that an intact chain holds. Its writes are a state that the cluster really had, and
 * never a splice of two histories.
 */
import type { PieceQuery } from "#agent/rules/agent-api.ts";
import { getReach } from "#agent/rules/backups/pieces.ts";
import { DELAY_NOTICE_MS, findBackup } from "#agent/rules/backups/restore-target.ts";
import type { ListedBackup } from "#agent/rules/machine-status.ts";
import type { RestoreTarget } from "#agent/rules/recovery/recovery-request.ts";
import type { Backup } from "../backups.ts";
import type { Entry } from "../etcd/log.ts";
import type { PieceFolder } from "../pieces.ts";
import type { Recovery } from "../recovery.ts";
import type { World } from "../world.ts";

/** Returns the revision that a plan promises, or undefined if the plan does not use a backup. */
export function parsePrintedRevision(output: string): number | undefined {
  const [, revision] = /Its keys will be those of revision (\d+)/.exec(output) ?? [];
  return revision === undefined ? undefined : Number(revision);
}

/** Called for each write that is applied to a backup. @param state The backup's state before that. */
export function checkNextWrite(world: World, { name }: ListedBackup, state: Entry, next: Entry): void {
  world.check(
    next.revision === state.revision + 1,
    "restore-has-no-gap",
    `${name} gets revision ${next.revision} after ${state.revision}`,
  );
  world.check(
    next.previous?.write === state.write,
    "restore-is-one-history",
    `${name} gets write ${next.write} after ${state.write}, but in the cluster it followed ${next.previous?.write}`,
  );
}

/** Called when a cluster is built from a backup. @param last The backup's state after its pieces. */
export function checkRestored(world: World, recovery: Recovery, backup: Backup, last: Entry): void {
  const { order, printedRevision = 0 } = recovery;
  const { time, revision } = order.request;
  if (last !== backup.last)
    world.states.add(time === undefined ? "recovered from pieces" : "restored pieces");
  if (last !== backup.last && typeof time === "number") world.states.add("restored pieces up to a time");
  if (last !== backup.last && revision !== undefined) world.states.add("restored pieces up to a revision");
  const hasUnnamedWrites =
    revision === undefined && backup.listed.isOfStoppedMember === true && last.revision > printedRevision;
  if (hasUnnamedWrites) world.reach("excused restore: writes under way");
  world.check(
    last.revision === printedRevision || hasUnnamedWrites,
    "restore-is-as-printed",
    `the plan has printed revision ${printedRevision}, but the cluster starts from ${last.revision}`,
  );
  world.check(
    revision === undefined || last.revision === revision,
    "restore-has-no-later-write",
    `a restore to revision ${revision} yields ${last.revision}`,
  );
  if (typeof time !== "number" || world.hasHadWrongClock) return;
  const lateMs = world.date - (world.time.now - last.writtenAtMs) - time;
  world.check(lateMs <= 0, "restore-has-no-later-write", `a restore includes a write ${lateMs} ms too late`);
}

/** Called with a listing, at the moment at which the store has made it. */
export function checkListing(
  world: World,
  folder: PieceFolder,
  listed: readonly ListedBackup[],
  { target, readsPieces }: PieceQuery,
): void {
  const best = target && findBackup(listed, target);
  if (target === undefined || best === undefined || !readsPieces) return;
  // Only the restored data can show whether a rewound backup has the revision.
  if (best.reach?.isRewound) return;
  const { revision } = getReach(best);
  if (best.reach?.problem !== undefined) world.states.add("chain found broken");
  // A backup's own time selects exactly that backup, although its first piece may begin within the same second.
  const expected = target.time === best.time ? best.revision : findLastRevision(folder, best, target);
  world.check(
    revision === expected,
    "restore-reaches-target",
    `${best.name} reaches revision ${revision} instead of ${expected} for ${JSON.stringify(target)}`,
  );
  // An operator undoes a restore by giving the second of its backup, even if other backups have newer data.
  if (best.isOfStoppedMember && toLimit(target) <= best.time) return;
  // With a wrong clock, the times do not say which of two backups is closer to a time.
  if (target.time !== "latest" && world.hasHadWrongClock) return;
  // Two chains can disagree about a time, and the lower revision then wins, unless its watch was held up for longer.
  const certain = target.time === "latest" ? target : { time: target.time - DELAY_NOTICE_MS };
  // An abandoned history may get further than the right one, so rollbacks-are-noticed.ts judges the choice.
  if (world.clusters.some(({ id, abandonedAt }) => id === best.clusterId && abandonedAt.size > 0)) return;
  for (const other of listed) {
    const isLate = other.revision > (target.revision ?? Infinity) || other.time > toLimit(certain);
    if (other.clusterId !== best.clusterId || isLate) continue;
    // A backup from a clock that is ahead looks like one after a rollback. The plan then names both possible causes.
    if (world.hasHadWrongClock && other.reach?.rollback !== undefined) continue;
    const further = findLastRevision(folder, other, certain);
    world.check(
      further <= revision,
      "restore-reaches-target",
      `${best.name} is chosen with revision ${revision}, but ${other.name} has ${further} for ${JSON.stringify(target)}`,
    );
  }
}

/** Follows the simulator's records of the intact pieces, one revision at a time. */
function findLastRevision(folder: PieceFolder, backup: ListedBackup, target: RestoreTarget): number {
  const intact = folder.listChain(backup).filter(({ isDamaged }) => !isDamaged);
  const early = intact.flatMap(({ arrivals }) => arrivals).filter(({ time }) => time <= toLimit(target));
  const revisions = new Set(early.flatMap(({ entries }) => entries.map(({ revision }) => revision)));
  let { revision } = backup;
  while (revision !== target.revision && revisions.has(revision + 1)) revision += 1;
  return revision;
}

function toLimit({ time }: RestoreTarget): number {
  return time === "latest" ? Infinity : time;
}
