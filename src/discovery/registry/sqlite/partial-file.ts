/** An SQLite file that is written under a temporary name, so that an interruption leaves its target unchanged. */
import { closeSync, openSync, renameSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { checkLinks } from "#lib/files/foreign-files.ts";
import { syncPath } from "#lib/files/sync-directory.ts";

/** The name that the file has until it is complete. */
export function getPartialPath(target: string): string {
  return `${target}.part`;
}

export class PartialFile {
  readonly path: string;
  readonly #target: string;

  /** Fails early if the target is not writable, and restricts the file to its owner. */
  constructor(target: string) {
    this.path = getPartialPath(target);
    this.#target = target;
    checkLinks(dirname(target));
    this.discard();
    closeSync(openSync(this.path, "wx", 0o600));
  }

  /** Atomically replaces the target. The database must be closed. */
  publish(): void {
    syncPath(this.path);
    renameSync(this.path, this.#target);
    syncPath(dirname(this.#target));
  }

  /**
   * Deletes the file and SQLite's side files. Otherwise the journal of a killed copy would be rolled back into the next
   * copy.
   */
  discard(): void {
    for (const end of ["", "-journal", "-wal", "-shm"]) rmSync(this.path + end, { force: true });
  }
}
