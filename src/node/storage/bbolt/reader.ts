/** Reads a bbolt file from disk. */
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { BboltDatabase } from "./database.ts";

export class BboltReader extends BboltDatabase {
  readonly #fd: number;

  constructor(path: string, fd: number) {
    super({ name: path, size: fstatSync(fd).size, read: (at, length) => readFrom(fd, at, length) });
    this.#fd = fd;
  }

  /** @throws RefusedError bbolt_damaged; a system error if the file is missing. */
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
}

function readFrom(fd: number, at: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  let read = 0;
  while (read < length) {
    const more = readSync(fd, bytes, read, length - read, at + read);
    if (more === 0) break;
    read += more;
  }
  return bytes.subarray(0, read);
}
