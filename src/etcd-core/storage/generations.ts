/**
 * A backend's files in `member/snap` are named `v3-NUMBER.sqlite`, and the highest number is current. A replacement (a
 * defragmented copy or the leader's snapshot) gets the next number once it is complete and durable. The old file stays
 * readable until then, and a crash leaves one of the two.
 *
 * The name `db` is reserved for etcd's bbolt file.
 */
import { readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { toPaddedHex } from "#lib/bytes/padded-hex.ts";
import { syncPath } from "#lib/files/sync-directory.ts";

const NAME = /^v3-([0-9a-f]{16})\.sqlite$/;
const LEFTOVER = /^v3-([0-9a-f]{16})\.sqlite(?:-wal|-shm|-journal)?$/;
/** The suffixes of a database file and of SQLite's auxiliary files. */
const COMPANIONS = ["", "-wal", "-shm", "-journal"] as const;

export function getGenerationPath(folder: string, generation: number): string {
  return join(folder, `v3-${toPaddedHex(generation)}.sqlite`);
}

/** Returns the highest generation in the folder, or 0 if it has no database. */
export function findNewestGeneration(folder: string): number {
  return Math.max(0, ...readdirSync(folder).map((name) => Number.parseInt(NAME.exec(name)?.[1] ?? "0", 16)));
}

/** Removes all files of generations before this one. */
export function removeOlderGenerations(folder: string, generation: number): void {
  for (const name of readdirSync(folder)) {
    const found = LEFTOVER.exec(name)?.[1];
    if (found !== undefined && Number.parseInt(found, 16) < generation)
      rmSync(join(folder, name), { force: true });
  }
}

/** Removes a generation's database and SQLite's auxiliary files. Missing files are ignored. */
export function removeGeneration(folder: string, generation: number): void {
  const path = getGenerationPath(folder, generation);
  for (const companion of COMPANIONS) rmSync(`${path}${companion}`, { force: true });
}

/** Durably renames the complete file `temporary` to the given generation. */
export function promoteToGeneration(temporary: string, folder: string, generation: number): void {
  syncPath(temporary);
  const path = getGenerationPath(folder, generation);
  // An earlier file of the same name may have left these behind.
  for (const companion of COMPANIONS.slice(1)) rmSync(`${path}${companion}`, { force: true });
  renameSync(temporary, path);
  syncPath(folder);
}
