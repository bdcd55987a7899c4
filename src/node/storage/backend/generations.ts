/**
 * The files of a backend in `member/snap`: `v3-NUMBER.sqlite`, of which the highest number counts. Whatever takes the
 * place of all that is there (a defragmentation, a snapshot of the leader) gets the next number when it is complete and
 * durable: the old file can be read until then, and a crash leaves one or the other.
 *
 * Not `db`: that is etcd's, and another format.
 */
import { existsSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { syncPath } from "../../../lib/sync-directory.ts";

const NAME = /^v3-([0-9a-f]{16})\.sqlite$/;
const LEFTOVER = /^v3-([0-9a-f]{16})\.sqlite(?:-wal|-shm)?$/;
/** What SQLite keeps beside a file. */
const COMPANIONS = ["", "-wal", "-shm"] as const;

export function generationPath(folder: string, generation: number): string {
  return join(folder, `v3-${generation.toString(16).padStart(16, "0")}.sqlite`);
}

/** 0: there is none. */
export function newestGeneration(folder: string): number {
  return Math.max(0, ...readdirSync(folder).map((name) => Number.parseInt(NAME.exec(name)?.[1] ?? "0", 16)));
}

/** Removes all files of generations before this one. */
export function removeOlder(folder: string, generation: number): void {
  for (const name of readdirSync(folder)) {
    const found = LEFTOVER.exec(name)?.[1];
    if (found !== undefined && Number.parseInt(found, 16) < generation)
      rmSync(join(folder, name), { force: true });
  }
}

export function removeGeneration(folder: string, generation: number): void {
  const path = generationPath(folder, generation);
  for (const companion of COMPANIONS) rmSync(`${path}${companion}`, { force: true });
}

/** Makes `temporary`, which is complete, the file of this generation, for good. */
export function promote(temporary: string, folder: string, generation: number): void {
  syncPath(temporary);
  const path = generationPath(folder, generation);
  // Of a file of this name that is there no more.
  for (const companion of ["-wal", "-shm"])
    if (existsSync(`${path}${companion}`)) rmSync(`${path}${companion}`);
  renameSync(temporary, path);
  syncPath(folder);
}
