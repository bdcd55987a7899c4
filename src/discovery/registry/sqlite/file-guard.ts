/** Detects a registry that was deleted or replaced while it is open. SQLite would keep writing to the unlinked files. */
import { realpathSync, type Stats, statSync } from "node:fs";
import { StoreError } from "../store.ts";

export class FileGuard {
  readonly #path: string;
  readonly #logPath: string;
  readonly #inodes: string;
  #stamp: string;

  constructor(path: string) {
    this.#path = path;
    this.#logPath = `${realpathSync(path)}-wal`;
    const stats = stat(path);
    this.#inodes = this.#getInodes(stats);
    this.#stamp = computeStamp(stats);
  }

  /**
   * Runs work that may write to the registry. Every write must go through this method.
   * @throws StoreError if the files have changed since the last write.
   */
  write<T>(work: () => T): T {
    const stats = stat(this.#path);
    if (this.#getInodes(stats) !== this.#inodes || computeStamp(stats) !== this.#stamp) {
      throw new StoreError(
        "registry_replaced",
        this.#path,
        "its files were deleted or replaced while the service was running",
        { advice: "move them back, or stop the service and restore a backup" },
      );
    }
    try {
      return work();
    } finally {
      this.#stamp = computeStamp(stat(this.#path));
    }
  }

  #getInodes(registry: Stats | undefined): string {
    return `${registry?.ino} ${stat(this.#logPath)?.ino}`;
  }
}

const stat = (path: string): Stats | undefined => statSync(path, { throwIfNoEntry: false });

/**
 * Combines the size and modification time, because `cp` keeps the inode of its target. Whole seconds are compared,
 * because some backup tools round file times.
 */
function computeStamp(stats: Stats | undefined): string {
  return stats === undefined ? "" : `${stats.size} ${Math.floor(stats.mtimeMs / 1000)}`;
}
