/**
 * A descriptor for reading the bytes of a database file that SQLite has open.
 *
 * Closing any descriptor of a file drops all of the process's POSIX locks on it, including SQLite's. Another program
 * could then delete SQLite's log (https://sqlite.org/howtocorrupt.html, section 2.2). A backend therefore shares one
 * descriptor with its views, and releases it only when it no longer writes to that file.
 */
import { closeSync, openSync, read } from "node:fs";
import { promisify } from "node:util";
import { assert } from "#lib/assert.ts";
import { damagedBackendError } from "../sqlite/sqlite-failure.ts";

const readAt = promisify(read);

export class RawFile {
  readonly path: string;
  readonly #descriptor: number;
  #users = 1;

  /** Returns undefined if the file cannot be opened, for example because a defragmentation has just replaced it. */
  static tryOpen(path: string): RawFile | undefined {
    try {
      return new RawFile(path, openSync(path, "r"));
    } catch {
      return undefined;
    }
  }

  private constructor(path: string, descriptor: number) {
    this.path = path;
    this.#descriptor = descriptor;
  }

  /** Keeps the descriptor open until a matching `release`. */
  retain(): this {
    assert(this.#users > 0, () => `${this.path} is already closed`);
    this.#users += 1;
    return this;
  }

  release(): void {
    this.#users -= 1;
    if (this.#users === 0) closeSync(this.#descriptor);
  }

  /** @throws EnvironmentError backend_damaged if the file is too short, or a system error. */
  async read(position: number, length: number): Promise<Uint8Array> {
    this.retain();
    try {
      const bytes = Buffer.allocUnsafeSlow(length);
      const { bytesRead } = await readAt(this.#descriptor, bytes, 0, length, position);
      if (bytesRead < length)
        throw damagedBackendError(this.path, `it ends after ${position + bytesRead} bytes`);
      return bytes;
    } finally {
      this.release();
    }
  }
}
