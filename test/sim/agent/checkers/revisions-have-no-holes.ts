/** Once a backup is stored, every revision that it holds can be restored, whatever has become of the chains before it. */
import { listBackups } from "#agent/backup/jobs/backup-jobs.ts";
import { getReach } from "#agent/rules/backups/pieces.ts";
import { findBackup, getAppliedPieces } from "#agent/rules/backups/restore-target.ts";
import type { Backup } from "../backups.ts";
import { type Entry, findEntry } from "../etcd/log.ts";
import { applyPieces } from "../pieces.ts";
import type { World } from "../world.ts";
import { findAbandonment } from "./rollbacks-are-noticed.ts";

/** Called when a regular backup has been stored. Trying every revision would be slow, so it tries the likely holes. */
export async function checkRevisions(world: World, backups: readonly Backup[], saved: Backup): Promise<void> {
  const { cluster, last, listed } = saved;
  // After a split, two clusters have the same revisions, and the operator has to choose between them.
  if (backups.some((each) => each.cluster !== cluster && each.listed.generation >= listed.generation)) return;
  const oldest = Math.max(last.compactRevision, cluster.first.revision);
  const previous = backups.findLast((each) => each !== saved)?.last.revision ?? 0;
  const middle = Math.floor((Math.max(previous, oldest) + last.revision) / 2);
  for (const revision of new Set([oldest, middle, last.revision - 1])) {
    const wanted = findEntry(last, (entry) => entry.revision === revision);
    if (wanted !== undefined && revision >= oldest) await checkRevision(world, backups, wanted);
  }
}

/** Does what `backup fetch --revision` does, and compares the result with the wanted state. */
async function checkRevision(world: World, backups: readonly Backup[], wanted: Entry): Promise<void> {
  const { revision } = wanted;
  const fail = (result: string): void =>
    world.check(false, "revisions-have-no-holes", `a restore to revision ${revision} ${result}`);
  const folder = world.getPieces(backups);
  const target = { time: "latest", revision } as const;
  const listed = await listBackups({ ...folder.open({ backups }), pieces: { target, readsPieces: true } });
  const chosen = findBackup(listed, target);
  const backup = backups.find((each) => each.listed.name === chosen?.name);
  if (chosen === undefined || backup === undefined) return fail("finds no backup");
  if (getReach(chosen).revision !== revision) return fail(`only reaches ${getReach(chosen).revision}`);
  const reach = getAppliedPieces(chosen);
  if (reach !== undefined)
    world.states.add(chosen.reach?.isRewound ? "revision found by rewinding" : "revision found in pieces");
  const isCompacted = chosen.reach?.isRewound && revision < backup.last.compactRevision;
  const restored =
    reach === undefined || isCompacted ? backup.last : await applyPieces(world, folder, backup, revision);
  // After a rollback, both histories can have this revision. rollbacks-are-noticed.ts judges the choice between them.
  if (findAbandonment(backup.cluster, restored) !== undefined) return;
  if (isCompacted && isCompactionAbandoned(backup, revision)) return;
  if (isCompacted) fail(`uses ${chosen.name}, in which it is compacted`);
  else if (restored.write !== wanted.write) fail(`has write ${restored.write} instead of ${wanted.write}`);
}

/** Whether a rollback has undone the backup's compaction of this revision. It need not have undone any write. */
function isCompactionAbandoned({ cluster, last }: Backup, revision: number): boolean {
  const isKept = (entry: Entry): boolean =>
    entry.compactRevision > revision && !cluster.abandonedEntries.has(entry);
  return findEntry(last, isKept) === undefined;
}
