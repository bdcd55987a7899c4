/** Reads a bbolt file from disk. */
import { closeSync, existsSync, fstatSync, openSync, readSync, statSync } from "node:fs";
import { BboltDatabase } from "./database.ts";

/** A sequential read fetches at least this many bytes, which saves a system call and an allocation for each page. */
const READ_AHEAD_BYTES = 256 * 1024;

export class BboltReader extends BboltDatabase {
  readonly #fd: number;

  constructor(path: string, fd: number) {
    super({ name: path, size: fstatSync(fd).size, read: createReadAhead(fd) });
    this.#fd = fd;
  }

  /** Opens a file for reading. @throws RefusedError bbolt_damaged, or a system error if the file is missing. */
  static open(path: string): BboltReader {
    const fd = openSync(path, "r");
    try {
      return new BboltReader(path, fd);
    } catch (error) {
      closeSync(fd);
      throw error;
    }
  }

  close(): void {
    closeSync(this.#fd);
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

/**
 * Opens the file, calls `read`, which must be synchronous, and closes the file again.
 * @throws The same errors as `BboltReader.open`.
 */
export function readBbolt<T>(path: string, read: (database: BboltDatabase) => T): T {
  using reader = BboltReader.open(path);
  return read(reader);
}

/**
 * Whether the file exists and is not empty. etcd leaves an empty file behind if it is killed right after it starts, and
 * so do its tools when they look for a database.
 */
export function hasBboltData(path: string): boolean {
  return existsSync(path) && statSync(path).size > 0;
}

function createReadAhead(fd: number): (at: number, length: number) => Uint8Array {
  let start = 0;
  let buffered: Uint8Array = new Uint8Array(0);
  return (at, length) => {
    const end = start + buffered.length;
    if (at < start || at + length > end) {
      buffered = readRange(fd, at, at > start && at <= end ? Math.max(length, READ_AHEAD_BYTES) : length);
      start = at;
    }
    return buffered.subarray(at - start, at - start + length);
  };
}

function readRange(fd: number, at: number, length: number): Uint8Array {
  const bytes = new Uint8Array(Buffer.allocUnsafeSlow(length).buffer);
  let read = 0;
  while (read < length) {
    const more = readSync(fd, bytes, read, length - read, at + read);
    if (more === 0) break;
    read += more;
  }
  return bytes.subarray(0, read);
}
