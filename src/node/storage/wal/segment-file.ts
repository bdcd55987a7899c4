/** The segment that is written. All that waits for the disk waits off the main thread. */
import { close, constants, fdatasync, ftruncate, open, writev } from "node:fs";
import { promisify } from "node:util";
import { lockSegment, type SegmentLock } from "./segment-lock.ts";

const openFile = promisify(open);
const closeFile = promisify(close);
const syncFile = promisify(fdatasync);
const truncateFile = promisify(ftruncate);
const writeBuffers = promisify(writev);

/**
 * Zeros written ahead of the log, now and then. A write into blocks that the file has already needs no change of the
 * file's own records to be durable: at 4 KB a write and fdatasync takes 0.13 ms so, against 0.22 ms into a hole or
 * into space that was only reserved (ext4, virtual disk).
 */
const AHEAD: Uint8Array = new Uint8Array(64 * 1024);

/**
 * Linux writes and syncs in one call: one way to the pool of threads and back instead of two, 0.14 ms instead of 0.18 ms
 * at 8 KB. Elsewhere (macOS leaves such a write in the disk's own cache) the sync is a call of its own.
 */
const IN_ONE_CALL: number = process.platform === "linux" ? constants.O_DSYNC : 0;

export class SegmentFile {
  readonly #fd: number;
  /** Up to here the file is no hole. */
  #filled: number;
  readonly #reserved: number;
  readonly #isDurable: boolean;
  #lock: SegmentLock | undefined;
  #offset: number;

  private constructor(fd: number, offset: number, reserved: number, isDurable: boolean) {
    this.#isDurable = isDurable;
    this.#fd = fd;
    this.#offset = offset;
    this.#filled = offset;
    this.#reserved = reserved;
  }

  /**
   * A new file.
   * @param reserved Bytes that it appears to have from the beginning, all zero.
   * @param isDurable False: nothing waits for the disk.
   */
  static async create(path: string, reserved: number, isDurable: boolean): Promise<SegmentFile> {
    const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_TRUNC;
    const fd = await openFile(path, isDurable ? flags | IN_ONE_CALL : flags, 0o600);
    const file = new SegmentFile(fd, 0, reserved, isDurable);
    await file.#orClose(truncateFile(fd, reserved).then(() => file.#hold(path)));
    return file;
  }

  /** An existing file, of which all that comes after `offset` is made zero. */
  static async open(
    path: string,
    offset: number,
    reserved: number,
    isDurable: boolean,
  ): Promise<SegmentFile> {
    const fd = await openFile(path, isDurable ? constants.O_WRONLY | IN_ONE_CALL : constants.O_WRONLY);
    const file = new SegmentFile(fd, offset, reserved, isDurable);
    const cut = async (): Promise<void> => {
      file.#hold(path);
      await truncateFile(fd, offset);
      await truncateFile(fd, Math.max(offset, reserved));
      await syncFile(fd);
    };
    await file.#orClose(cut());
    return file;
  }

  /** Where the next write goes. */
  get offset(): number {
    return this.#offset;
  }

  /** Durable when it resolves. */
  async write(bytes: Uint8Array): Promise<void> {
    if (bytes.length === 0) return;
    const end = this.#offset + bytes.length;
    const buffers = [bytes];
    if (end > this.#filled && end < this.#reserved) buffers.push(AHEAD.subarray(0, this.#reserved - end));
    await this.#writeAll(buffers);
    this.#offset = end;
    if (IN_ONE_CALL === 0) await this.sync();
  }

  /** Makes durable what `truncate` has done. */
  async sync(): Promise<void> {
    if (this.#isDurable) await syncFile(this.#fd);
  }

  /** Gives back what was reserved and not used. */
  async truncate(): Promise<void> {
    await truncateFile(this.#fd, this.#offset);
  }

  async close(): Promise<void> {
    await closeFile(this.#fd);
    this.#lock?.close();
  }

  #hold(path: string): void {
    this.#lock = lockSegment(path);
  }

  /** The system may write less than it was given: at the end of a full disk, for one. */
  async #writeAll(buffers: readonly Uint8Array[]): Promise<void> {
    let rest = [...buffers];
    let at = this.#offset;
    while (rest.length > 0) {
      const { bytesWritten } = await writeBuffers(this.#fd, rest, at);
      if (bytesWritten === 0) throw new Error("the system wrote nothing");
      at += bytesWritten;
      rest = after(rest, bytesWritten);
    }
    this.#filled = Math.max(this.#filled, at);
  }

  async #orClose(work: Promise<void>): Promise<void> {
    try {
      await work;
    } catch (error) {
      await this.close();
      throw error;
    }
  }
}

/** What is left of `buffers` after their first `count` bytes. */
function after(buffers: readonly Uint8Array[], count: number): Uint8Array[] {
  let rest = count;
  const left: Uint8Array[] = [];
  for (const buffer of buffers) {
    if (rest < buffer.length) left.push(buffer.subarray(rest));
    rest = Math.max(0, rest - buffer.length);
  }
  return left;
}
