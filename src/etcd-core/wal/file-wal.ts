/**
 * Writes the WAL with group commit. Records are encoded immediately, in call order. Each flush makes one durable write
 * for all calls that arrived during the previous flush. Writes that need no sync wait briefly for one that does.
 * Source: etcd `wal.go` (Save, cut, SaveSnapshot, ReleaseLockTo).
 */
import { rename, unlink } from "node:fs/promises";
import { join } from "node:path";
import type { Logger } from "pino";
import { assert } from "#lib/assert.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { syncDirectory } from "#lib/files/sync-directory.ts";
import { type HardState, isEmptyHardState } from "#raft/message.ts";
import { BlockingSyncPolicy } from "./blocking-sync-policy.ts";
import { RecordEncoder } from "./encoder.ts";
import type { SnapshotMark, Wal, WalWrite } from "./interfaces.ts";
import { SegmentFile } from "./segment-file.ts";
import { formatSegmentName, type SegmentName } from "./segment-name.ts";
import { walWriteError } from "./wal-error.ts";

/** Bytes after which a segment is closed (etcd `wal.SegmentSizeBytes`). */
export const SEGMENT_BYTES = 64_000_000;

/** Once the buffer exceeds this size, it is flushed even if no write needs a sync. */
const UNSYNCED_BYTES_MAX = 256 * 1024;

/**
 * The longest delay of a write that needs no sync. An idle cluster must get its last commit index to disk, because
 * `etcdctl backup` and `--force-new-cluster` drop the entries after it.
 */
const UNSYNCED_MS_MAX = 100;

/** A sync that takes longer than this logs a warning. The limit and the message are etcd's. */
const SLOW_SYNC_SECONDS = 1;

export interface WalOptions {
  /** `member/wal`, or the value of `--wal-dir`. */
  readonly directory: string;
  readonly logger: Logger;
  /** `--unsafe-no-fsync`: a machine crash may lose acknowledged writes. */
  readonly unsafeNoFsync?: boolean;
  /** Bytes after which a segment is closed; etcd's by default. */
  readonly segmentBytes?: number;
  /** Called with the duration of each durable write. */
  readonly onSync?: (seconds: number) => void;
  /** Called with the size and duration of each flush. */
  readonly onWrite?: (bytes: number, seconds: number) => void;
}

/** The state at the end of a log, from which writing continues. */
export interface WalTail {
  /** The existing segments in order. The last one is open for writing. */
  readonly segments: readonly SegmentName[];
  /** The number of leading segments that may be purged. */
  readonly released: number;
  readonly file: SegmentFile;
  readonly encoder: RecordEncoder;
  /** The encoded metadata for each segment header. */
  readonly metadata: Uint8Array;
  readonly hardState: HardState;
  readonly lastIndex: number;
}

/** The part of the buffer that goes to one segment. `begins` is set if that segment is new. */
interface Piece {
  readonly begins: SegmentName | undefined;
  /** An offset into the encoder's buffer. */
  readonly start: number;
}

export class FileWal implements Wal {
  readonly #options: WalOptions;
  readonly #logger: Logger;
  readonly #segmentBytes: number;
  readonly #encoder: RecordEncoder;
  readonly #metadata: Uint8Array;
  /** The index of the last appended entry. The name of the next segment contains the index after it. */
  #lastIndex: number;
  #hardState: HardState;
  /** Includes segments that the next flush will create. */
  readonly #segments: SegmentName[];
  #released: number;
  #file: SegmentFile;
  #pieces: Piece[] = [{ begins: undefined, start: 0 }];
  /** The start of the current segment relative to the encoder's buffer. It is negative after a flush. */
  #segmentStart: number;
  #waiting: PromiseWithResolvers<void>[] = [];
  /** The number of entries in the encoder's buffer. */
  #entryCount = 0;
  readonly #syncPolicy = new BlockingSyncPolicy();
  /** Set while the flush loop runs. */
  #flushing: Promise<void> | undefined;
  /** The timer for UNSYNCED_MS_MAX. */
  #flushTimer: NodeJS.Timeout | undefined;
  #failure: EnvironmentError | undefined;

  constructor(options: WalOptions, tail: WalTail) {
    this.#options = options;
    this.#logger = options.logger.child({ caller: "etcd-core/wal/file-wal" });
    this.#segmentBytes = options.segmentBytes ?? SEGMENT_BYTES;
    this.#encoder = tail.encoder;
    this.#metadata = tail.metadata;
    this.#hardState = tail.hardState;
    this.#lastIndex = tail.lastIndex;
    this.#segments = [...tail.segments];
    this.#released = tail.released;
    this.#file = tail.file;
    this.#segmentStart = -tail.file.offset;
  }

  async append(writes: readonly WalWrite[], mustSync: boolean, isAlone = false): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    if (!isAlone) this.#syncPolicy.interrupt();
    for (const write of writes) this.#encode(write);
    if (mustSync || this.#encoder.length > UNSYNCED_BYTES_MAX) await this.#requestFlush();
    else this.#flushTimer ??= setTimeout(() => this.#onFlushTimer(), UNSYNCED_MS_MAX);
  }

  async mark(snapshot: SnapshotMark): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    this.#encoder.writeMark(snapshot);
    this.#lastIndex = Math.max(this.#lastIndex, snapshot.index);
    await this.#requestFlush();
  }

  release(index: number): void {
    // Keep the last segment that begins before `index`, because it may hold the entry at that index.
    const needed = this.#segments.findLastIndex((segment) => segment.index < index);
    this.#released = Math.max(this.#released, needed);
  }

  async purge(keep: number): Promise<void> {
    if (keep === 0) return;
    while (this.#segments.length > keep && this.#released > 0) {
      const [oldest] = this.#segments;
      assert(oldest !== undefined, () => "the released segment is missing");
      const path = join(this.#options.directory, formatSegmentName(oldest));
      this.#segments.shift();
      this.#released -= 1;
      try {
        await unlink(path);
      } catch (error) {
        // A leftover segment only wastes disk space.
        this.#logger.warn({ path, error }, "failed to remove a WAL segment");
        return;
      }
      this.#logger.info({ path }, "purged");
    }
  }

  async close(): Promise<void> {
    clearTimeout(this.#flushTimer);
    const isHealthy = this.#failure === undefined;
    const last = isHealthy ? this.#requestFlush() : this.#flushing;
    this.#failure ??= new EnvironmentError("wal_write", `the log in ${this.#options.directory} is closed`);
    try {
      await last;
    } finally {
      await this.#file.close();
    }
  }

  #encode({ entries, hardState }: WalWrite): void {
    for (const entry of entries) {
      assert(
        entry.index <= this.#lastIndex + 1,
        () => `entry ${entry.index} would leave a gap after entry ${this.#lastIndex}`,
      );
      this.#encoder.writeEntry(entry);
      this.#lastIndex = entry.index;
    }
    this.#entryCount += entries.length;
    if (hardState !== undefined && !isEmptyHardState(hardState)) {
      this.#encoder.writeState(hardState);
      this.#hardState = hardState;
    }
    if (this.#encoder.length - this.#segmentStart >= this.#segmentBytes) this.#cut();
  }

  /** Ends the current segment. Later records go to the next one. */
  #cut(): void {
    const last = this.#segments.at(-1);
    assert(last !== undefined, () => "the log has no segments");
    const begins = { sequence: last.sequence + 1, index: this.#lastIndex + 1 };
    this.#segments.push(begins);
    this.#segmentStart = this.#encoder.length;
    this.#pieces.push({ begins, start: this.#segmentStart });
    this.#encoder.writeHead(this.#metadata, isEmptyHardState(this.#hardState) ? undefined : this.#hardState);
  }

  #onFlushTimer(): void {
    this.#flushTimer = undefined;
    if (this.#failure !== undefined || this.#encoder.length === 0) return;
    this.#requestFlush().catch(() => {
      // The next write reports the failure.
    });
  }

  #requestFlush(): Promise<void> {
    const flushed = Promise.withResolvers<void>();
    this.#waiting.push(flushed);
    this.#flushing ??= this.#flush();
    return flushed.promise;
  }

  /** Writes until no caller is waiting. Never rejects. */
  async #flush(): Promise<void> {
    while (this.#waiting.length > 0) {
      const waiting = this.#waiting;
      const pieces = this.#pieces;
      const bytes = this.#encoder.take();
      this.#waiting = [];
      this.#pieces = [{ begins: undefined, start: 0 }];
      this.#segmentStart -= bytes.length;
      const startedAt = performance.now();
      const mayBlock = this.#syncPolicy.begin(this.#entryCount, startedAt) && pieces.length === 1;
      this.#entryCount = 0;
      try {
        if (mayBlock) {
          // Let the caller finish its synchronous work before blocking, so that the followers write at the same time as
          // their leader.
          await Promise.resolve();
          const syncStartedAt = performance.now();
          this.#file.writeBlocking(bytes);
          this.#recordSync(syncStartedAt);
        } else await this.#write(bytes, pieces);
        const now = performance.now();
        this.#syncPolicy.end(startedAt, now);
        this.#options.onWrite?.(bytes.length, (now - startedAt) / 1000);
      } catch (error) {
        this.#fail(walWriteError(this.#options.directory, error), waiting);
        break;
      }
      for (const { resolve } of waiting) resolve();
    }
    this.#flushing = undefined;
  }

  /** Rejects all further writes, because the state of the disk is unknown after a failed write or sync. */
  #fail(failure: EnvironmentError, waiting: readonly PromiseWithResolvers<void>[]): void {
    this.#failure = failure;
    for (const { reject } of [...waiting, ...this.#waiting]) reject(failure);
    this.#waiting = [];
  }

  async #write(bytes: Uint8Array, pieces: readonly Piece[]): Promise<void> {
    for (const [i, { begins, start }] of pieces.entries()) {
      const piece = bytes.subarray(start, pieces[i + 1]?.start);
      if (begins === undefined) await this.#measureSync(this.#file.write(piece));
      else await this.#beginSegment(begins, piece);
    }
  }

  /**
   * Closes the segment and starts the next one. The new file gets its final name only when it is durable, so a reader
   * never finds it after an incomplete segment.
   */
  async #beginSegment(name: SegmentName, bytes: Uint8Array): Promise<void> {
    await this.#file.truncate();
    await this.#measureSync(this.#file.sync());
    const temporary = join(this.#options.directory, `${name.sequence % 2}.tmp`);
    const next = await SegmentFile.create(temporary, this.#segmentBytes, !this.#options.unsafeNoFsync);
    const old = this.#file;
    this.#file = next;
    await old.close();
    await this.#measureSync(next.write(bytes));
    const path = join(this.#options.directory, formatSegmentName(name));
    await rename(temporary, path);
    if (!this.#options.unsafeNoFsync) await syncDirectory(this.#options.directory);
    this.#logger.info({ path }, "created a new WAL segment");
  }

  async #measureSync(durable: Promise<void>): Promise<void> {
    const start = performance.now();
    await durable;
    this.#recordSync(start);
  }

  #recordSync(startedAt: number): void {
    if (this.#options.unsafeNoFsync) return;
    const seconds = (performance.now() - startedAt) / 1000;
    this.#options.onSync?.(seconds);
    if (seconds > SLOW_SYNC_SECONDS)
      this.#logger.warn(
        { took: `${seconds.toFixed(3)}s`, "expected-duration": `${SLOW_SYNC_SECONDS}s` },
        "slow fdatasync",
      );
  }
}
