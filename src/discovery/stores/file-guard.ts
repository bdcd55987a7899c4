/** Detects a registry that was deleted or replaced while it is open. SQLite would keep writing to the unlinked files. */
import { realpathSync, statSync } from "node:fs";
import { StoreError } from "../store.ts";

export class FileGuard {
  readonly #path: string;
  readonly #logPath: string;
  readonly #inodes: string;
  #stamp: string;

  constructor(path: string) {
    this.#path = path;
    this.#logPath = `${realpathSync(path)}-wal`;
    this.#inodes = this.#readInodes();
    this.#stamp = this.#readStamp();
  }

  /**
   * Runs work that may write to the registry. Every write must go through this method.
   * @throws StoreError while the files are not as the last write left them.
   */
  write<T>(work: () => T): T {
    if (this.#readInodes() !== this.#inodes || this.#readStamp() !== this.#stamp) {
      throw new StoreError(
        "registry_replaced",
        this.#path,
        "its files were deleted or replaced while the service was running; move them back, or stop the service and restore a backup",
      );
    }
    try {
      return work();
    } finally {
      this.#stamp = this.#readStamp();
    }
  }

  #readInodes(): string {
    return [this.#path, this.#logPath].map((file) => statSync(file, { throwIfNoEntry: false })?.ino).join();
  }

  /** `cp` keeps the inode of its target. Whole seconds are compared, because some backup tools round file times. */
  #readStamp(): string {
    const stats = statSync(this.#path, { throwIfNoEntry: false });
    return stats === undefined ? "" : `${stats.size} ${Math.floor(stats.mtimeMs / 1000)}`;
  }
}
