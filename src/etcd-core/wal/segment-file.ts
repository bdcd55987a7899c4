/** The segment that is open for writing. Except for `writeBlocking`, writes and syncs run off the main thread. */

import { close, constants, fdatasyncSync, ftruncate, open, writev, writevSync } from "node:fs";
import { promisify } from "node:util";
import Database from "better-sqlite3";
import { getErrorCode } from "#lib/errors.ts";
import { syncDescriptorData } from "#lib/files/sync-directory.ts";

const openFile = promisify(open);
const closeFile = promisify(close);
const truncateFile = promisify(ftruncate);
const writeBuffers = promisify(writev);

/**
 * Zeros written ahead of the log. Syncing a write into allocated blocks needs no metadata update. A 4 KB write with
 * fdatasync then takes 0.13 ms, against 0.22 ms into a hole or reserved space (ext4, virtual disk).
 */
const ZEROS_AHEAD: Uint8Array = new Uint8Array(64 * 1024);

/**
 * On Linux, O_DSYNC saves a round trip to the thread pool: 0.14 ms instead of 0.18 ms for 8 KB. Other systems need a
 * separate sync, because macOS leaves such a write in the disk's cache.
 */
const SYNC_FLAG: number = process.platform === "linux" ? constants.O_DSYNC : 0;

export class SegmentFile {
  readonly #fd: number;
  /** The file's blocks are allocated up to this offset. */
  #filled: number;
  readonly #reserved: number;
  readonly #isDurable: boolean;
  #lock: Database.Database | undefined;
  #offset: number;

  constructor(fd: number, offset: number, reserved: number, isDurable: boolean) {
    this.#isDurable = isDurable;
    this.#fd = fd;
    this.#offset = offset;
    this.#filled = offset;
    this.#reserved = reserved;
  }

  /** Creates a sparse file of `reserved` bytes. @param isDurable If false, all syncs are skipped. */
  static async create(path: string, reserved: number, isDurable: boolean): Promise<SegmentFile> {
    const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_TRUNC;
    const fd = await openFile(path, isDurable ? flags | SYNC_FLAG : flags, 0o600);
    const file = new SegmentFile(fd, 0, reserved, isDurable);
    await file.#closeOnError(truncateFile(fd, reserved).then(() => file.#acquireLock(path)));
    return file;
  }

  /** Opens an existing file and zeroes everything after `offset`. */
  static async open(
    path: string,
    offset: number,
    reserved: number,
    isDurable: boolean,
  ): Promise<SegmentFile> {
    const fd = await openFile(path, isDurable ? constants.O_WRONLY | SYNC_FLAG : constants.O_WRONLY);
    const file = new SegmentFile(fd, offset, reserved, isDurable);
    const cut = async (): Promise<void> => {
      file.#acquireLock(path);
      await truncateFile(fd, offset);
      await truncateFile(fd, Math.max(offset, reserved));
      await syncDescriptorData(fd);
    };
    await file.#closeOnError(cut());
    return file;
  }

  /** The offset of the next write. */
  get offset(): number {
    return this.#offset;
  }

  /** Resolves when the bytes are durable. */
  async write(bytes: Uint8Array): Promise<void> {
    if (bytes.length === 0) return;
    const end = this.#offset + bytes.length;
    for (let rest = this.#withZeros(bytes); rest.length > 0;)
      rest = this.#advance(rest, (await writeBuffers(this.#fd, rest, this.#offset)).bytesWritten);
    this.#offset = end;
    if (SYNC_FLAG === 0) await this.sync();
  }

  /** Returns when the bytes are durable. */
  writeBlocking(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    const end = this.#offset + bytes.length;
    for (let rest = this.#withZeros(bytes); rest.length > 0;)
      rest = this.#advance(rest, writevSync(this.#fd, rest, this.#offset));
    this.#offset = end;
    if (SYNC_FLAG === 0 && this.#isDurable) fdatasyncSync(this.#fd);
  }

  async sync(): Promise<void> {
    if (this.#isDurable) await syncDescriptorData(this.#fd);
  }

  /** Frees the unused reserved space. Call `sync` to make that durable. */
  async truncate(): Promise<void> {
    await truncateFile(this.#fd, this.#offset);
  }

  async close(): Promise<void> {
    await closeFile(this.#fd);
    this.#lock?.close();
  }

  #acquireLock(path: string): void {
    this.#lock = lockSegment(path);
  }

  #withZeros(bytes: Uint8Array): Uint8Array[] {
    const end = this.#offset + bytes.length;
    const isFilling = end > this.#filled && end < this.#reserved;
    return isFilling ? [bytes, ZEROS_AHEAD.subarray(0, this.#reserved - end)] : [bytes];
  }

  /**
   * Advances the offset after a write, and returns the bytes that are still unwritten. A write may be short, for
   * example on a nearly full disk.
   */
  #advance(buffers: readonly Uint8Array[], written: number): Uint8Array[] {
    if (written === 0) throw new Error("the system wrote nothing");
    this.#offset += written;
    this.#filled = Math.max(this.#filled, this.#offset);
    return skipBytes(buffers, written);
  }

  async #closeOnError(work: Promise<void>): Promise<void> {
    try {
      await work;
    } catch (error) {
      await this.close();
      throw error;
    }
  }
}

/** Drops the first `count` bytes of `buffers`. */
function skipBytes(buffers: readonly Uint8Array[], count: number): Uint8Array[] {
  let rest = count;
  const left: Uint8Array[] = [];
  for (const buffer of buffers) {
    if (rest < buffer.length) left.push(buffer.subarray(rest));
    rest = Math.max(0, rest - buffer.length);
  }
  return left;
}

/**
 * Keeps etcd from opening the segment. etcd takes an fcntl lock on each whole segment and fails if it cannot
 * (`client/pkg/fileutil/lock_linux.go`). Node has no such call, but SQLite does. It locks bytes far past the end of the
 * file before it finds that the file is not a database, and keeps the lock in exclusive mode. It writes nothing.
 *
 * Closing any descriptor of the file in this process releases the lock.
 * @throws Error if another process has locked the file.
 */
export function lockSegment(path: string): Database.Database {
  const database = new Database(path, { readonly: true, fileMustExist: true, timeout: 0 });
  try {
    database.pragma("locking_mode = EXCLUSIVE");
    database.prepare("SELECT 1 FROM sqlite_master").get();
  } catch (error) {
    if (getErrorCode(error).startsWith("SQLITE_BUSY")) {
      database.close();
      throw new Error(`another process (possibly etcd) has locked ${path}; stop it first`, { cause: error });
    }
    // SQLITE_NOTADB is expected. Any other error means a file system without locks, which etcd cannot use either.
  }
  return database;
}
