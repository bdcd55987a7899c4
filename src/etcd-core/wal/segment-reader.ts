/** Reads the frames of one segment through a sliding window, to bound memory use. */

import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { type FrameHead, isGap, isTorn, readFrameHead, SECTOR_BYTES, WAL_FRAME_HEAD_BYTES } from "./frame.ts";
import { walCorruptError } from "./wal-error.ts";

const WINDOW_BYTES = 1024 * 1024;
/** No valid record is longer, because a peer message has at most 512 MiB. */
const RECORD_BYTES_MAX = 512 * 1024 * 1024;

export interface Frame {
  /** The file offset of the header. */
  readonly offset: number;
  readonly head: FrameHead;
  /** The record and its padding, cut short if the file ends. Valid until the next frame is read. */
  readonly body: Uint8Array;
}

export class SegmentReader {
  readonly path: string;
  /** The file size in bytes. */
  readonly size: number;
  readonly #fd: number;
  #window: Uint8Array;
  /** The file offset of the window. */
  #windowAt = 0;
  #windowBytes = 0;
  #at = 0;

  constructor(path: string) {
    this.path = path;
    this.#fd = openSync(path, "r");
    this.size = fstatSync(this.#fd).size;
    this.#window = new Uint8Array(Math.min(WINDOW_BYTES, this.size));
  }

  /** The offset after the last accepted frame. */
  get offset(): number {
    return this.#at;
  }

  close(): void {
    closeSync(this.#fd);
  }

  /**
   * Returns the frame at `offset`, or undefined at the end. The caller validates the record and then calls `accept`.
   * @throws EnvironmentError wal_corrupt
   */
  next(): Frame | "torn" | undefined {
    const left = this.size - this.#at;
    if (left === 0) return undefined;
    if (left < WAL_FRAME_HEAD_BYTES) return "torn";
    const head = readFrameHead(this.#readBytes(this.#at, WAL_FRAME_HEAD_BYTES), 0);
    if (head === "free") {
      if (isGap(this.#readBytes(this.#at, SECTOR_BYTES), this.#at))
        throw walCorruptError(this.path, this.#at, "a record's length was overwritten by zeros");
      return undefined;
    }
    if (head === "damaged" || head.recordBytes > RECORD_BYTES_MAX)
      throw walCorruptError(this.path, this.#at, "invalid record length");
    const bodyAt = this.#at + WAL_FRAME_HEAD_BYTES;
    const body = this.#readBytes(bodyAt, head.recordBytes + head.padBytes);
    return { offset: this.#at, head, body };
  }

  /** Advances past a frame. */
  accept({ head }: Frame): void {
    this.#at += WAL_FRAME_HEAD_BYTES + head.recordBytes + head.padBytes;
  }

  isTorn({ offset, head, body }: Frame): boolean {
    return isTorn(head, body, offset + WAL_FRAME_HEAD_BYTES);
  }

  /** Reads `length` bytes at `at`, or fewer at the end of the file. */
  #readBytes(at: number, length: number): Uint8Array {
    const wanted = Math.min(length, this.size - at);
    if (at < this.#windowAt || at + wanted > this.#windowAt + this.#windowBytes) this.#load(at, wanted);
    return this.#window.subarray(at - this.#windowAt, at - this.#windowAt + wanted);
  }

  #load(at: number, atLeast: number): void {
    if (atLeast > this.#window.length) this.#window = new Uint8Array(atLeast);
    this.#windowAt = at;
    this.#windowBytes = 0;
    const wanted = Math.min(this.#window.length, this.size - at);
    while (this.#windowBytes < wanted) {
      const from = at + this.#windowBytes;
      const read = readSync(this.#fd, this.#window, this.#windowBytes, wanted - this.#windowBytes, from);
      if (read === 0) throw walCorruptError(this.path, from, "the file became shorter while it was read");
      this.#windowBytes += read;
    }
  }
}
