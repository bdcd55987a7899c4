/**
 * The log that is written: records are made at once, in the order of the calls, and one flush after the other takes
 * all that has gathered: one durable write for all calls that came while the flush before was under way. What need not
 * be durable waits a moment for the next that must be.
 * Source: etcd `wal.go` (Save, cut, SaveSnapshot, ReleaseLockTo).
 */
import { rename, unlink } from "node:fs/promises";
import { join } from "node:path";
import { assert } from "../../../lib/assert.ts";
import { EnvironmentError } from "../../../lib/errors.ts";
import type { Logger } from "../../../lib/logger.ts";
import { syncDirectory } from "../../../lib/sync-directory.ts";
import { type HardState, isEmptyHardState } from "../../raft/message.ts";
import { RecordEncoder } from "./encoder.ts";
import type { SnapshotMark, Wal, WalWrite } from "./ports.ts";
import { SegmentFile } from "./segment-file.ts";
import { formatSegmentName, type SegmentName } from "./segment-name.ts";
import { writeFailed } from "./wal-error.ts";

/** Bytes after which a segment is closed (etcd `wal.SegmentSizeBytes`). */
export const SEGMENT_BYTES = 64_000_000;

/** Bytes that are gathered at most without anything that must be durable. */
const UNSYNCED_BYTES_MAX = 256 * 1024;

/**
 * How long what need not be durable waits for something that must be. A cluster that falls quiet soon has its last commit
 * index on the disk: `etcdctl backup` and `--force-new-cluster` leave out what is behind it.
 */
const UNSYNCED_MS_MAX = 100;

/** A sync that takes longer is told: with etcd's words and bound. */
const SLOW_SYNC_SECONDS = 1;

export interface WalOptions {
  /** The folder of the segments: `member/wal`, or what `--wal-dir` names. */
  readonly directory: string;
  readonly logger: Logger;
  /** `--unsafe-no-fsync`: nothing waits for the disk, and a crash of the machine loses what was acknowledged. */
  readonly unsafeNoFsync?: boolean;
  /** Bytes after which a segment is closed; etcd's by default. */
  readonly segmentBytes?: number;
  /** Told how long each durable write took, in seconds. */
  readonly onSync?: (seconds: number) => void;
  /** Told how many bytes each write has. */
  readonly onWrite?: (bytes: number, seconds: number) => void;
}

/** Where a log goes on. */
export interface WalTail {
  /** Those that are there, in order; the last one is written. */
  readonly segments: readonly SegmentName[];
  /** How many of `segments` nobody needs any more. */
  readonly released: number;
  readonly file: SegmentFile;
  readonly encoder: RecordEncoder;
  /** As it stands at the head of each segment. */
  readonly metadata: Uint8Array;
  readonly hardState: HardState;
  readonly lastIndex: number;
}

/** Bytes of one segment, and the segment that they begin, if they do. */
interface Piece {
  readonly begins: SegmentName | undefined;
  /** In what the encoder has gathered. */
  readonly start: number;
}

interface Waiting {
  readonly resolve: () => void;
  readonly reject: (error: EnvironmentError) => void;
}

export class FileWal implements Wal {
  readonly #directory: string;
  readonly #logger: Logger;
  readonly #segmentBytes: number;
  readonly #unsafeNoFsync: boolean;
  readonly #onSync: ((seconds: number) => void) | undefined;
  readonly #onWrite: ((bytes: number, seconds: number) => void) | undefined;
  readonly #encoder: RecordEncoder;
  readonly #metadata: Uint8Array;
  /** Of the last entry given; its successor names the next segment. */
  #lastIndex: number;
  #hardState: HardState;
  /** Also those that are still to be made. */
  readonly #segments: SegmentName[];
  #released: number;
  #file: SegmentFile;
  /** What the encoder has gathered, by segment. */
  #pieces: Piece[] = [{ begins: undefined, start: 0 }];
  /** Where the segment that is being filled began, counted in what the encoder has gathered: below 0 for an old one. */
  #segmentStart: number;
  #waiting: Waiting[] = [];
  /** Under way while there is something to write. */
  #flushing: Promise<void> | undefined;
  /** Until what need not be durable is written all the same. */
  #lingering: NodeJS.Timeout | undefined;
  #failure: EnvironmentError | undefined;

  constructor(options: WalOptions, tail: WalTail) {
    this.#directory = options.directory;
    this.#logger = options.logger.named("wal/wal.go");
    this.#segmentBytes = options.segmentBytes ?? SEGMENT_BYTES;
    this.#unsafeNoFsync = options.unsafeNoFsync ?? false;
    this.#onSync = options.onSync;
    this.#onWrite = options.onWrite;
    this.#encoder = tail.encoder;
    this.#metadata = tail.metadata;
    this.#hardState = tail.hardState;
    this.#lastIndex = tail.lastIndex;
    this.#segments = [...tail.segments];
    this.#released = tail.released;
    this.#file = tail.file;
    this.#segmentStart = -tail.file.offset;
  }

  async append(writes: readonly WalWrite[], mustSync: boolean): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    for (const write of writes) this.#gather(write);
    if (mustSync || this.#encoder.length > UNSYNCED_BYTES_MAX) await this.#flushed();
    else this.#lingering ??= setTimeout(() => this.#endLingering(), UNSYNCED_MS_MAX);
  }

  async mark(snapshot: SnapshotMark): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    this.#encoder.mark(snapshot);
    this.#lastIndex = Math.max(this.#lastIndex, snapshot.index);
    await this.#flushed();
  }

  release(index: number): void {
    // The last segment that begins before `index` may hold the entry at it.
    const needed = this.#segments.findLastIndex((segment) => segment.index < index);
    this.#released = Math.max(this.#released, needed);
  }

  async purge(keep: number): Promise<void> {
    if (keep === 0) return;
    while (this.#segments.length > keep && this.#released > 0) {
      const [oldest] = this.#segments;
      assert(oldest !== undefined, () => "there is a released segment");
      const path = join(this.#directory, formatSegmentName(oldest));
      this.#segments.shift();
      this.#released -= 1;
      try {
        await unlink(path);
      } catch (error) {
        // It is in nobody's way: the disk is fuller than it might be.
        this.#logger.warn("failed to remove a WAL segment", { path, error });
        return;
      }
      this.#logger.info("purged", { path });
    }
  }

  async close(): Promise<void> {
    clearTimeout(this.#lingering);
    const isWhole = this.#failure === undefined;
    const last = isWhole ? this.#flushed() : this.#flushing;
    this.#failure ??= new EnvironmentError("wal_write", `the log in ${this.#directory} is closed`);
    try {
      await last;
    } finally {
      await this.#file.close();
    }
  }

  #gather({ entries, hardState }: WalWrite): void {
    for (const entry of entries) {
      assert(
        entry.index <= this.#lastIndex + 1,
        () => `entry ${entry.index} is to be written after entry ${this.#lastIndex}: a log has no gaps`,
      );
      this.#encoder.entry(entry);
      this.#lastIndex = entry.index;
    }
    if (hardState !== undefined && !isEmptyHardState(hardState)) {
      this.#encoder.state(hardState);
      this.#hardState = hardState;
    }
    if (this.#encoder.length - this.#segmentStart >= this.#segmentBytes) this.#cut();
  }

  /** Ends the segment here: what is gathered from now on belongs to the next one. */
  #cut(): void {
    const last = this.#segments.at(-1);
    assert(last !== undefined, () => "a log has a segment");
    const begins = { sequence: last.sequence + 1, index: this.#lastIndex + 1 };
    this.#segments.push(begins);
    this.#segmentStart = this.#encoder.length;
    this.#pieces.push({ begins, start: this.#segmentStart });
    this.#encoder.head(this.#metadata, isEmptyHardState(this.#hardState) ? undefined : this.#hardState);
  }

  #endLingering(): void {
    this.#lingering = undefined;
    if (this.#failure !== undefined || this.#encoder.length === 0) return;
    this.#flushed().catch(() => {
      // Whoever writes next hears of it.
    });
  }

  #flushed(): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#waiting.push({ resolve, reject });
    this.#flushing ??= this.#flush();
    return promise;
  }

  /** Writes until nothing waits; never rejects. */
  async #flush(): Promise<void> {
    while (this.#waiting.length > 0) {
      const waiting = this.#waiting;
      const pieces = this.#pieces;
      const bytes = this.#encoder.take();
      this.#waiting = [];
      this.#pieces = [{ begins: undefined, start: 0 }];
      this.#segmentStart -= bytes.length;
      const startedAt = performance.now();
      try {
        await this.#write(bytes, pieces);
        this.#onWrite?.(bytes.length, (performance.now() - startedAt) / 1000);
      } catch (error) {
        this.#fail(writeFailed(this.#directory, error), waiting);
        break;
      }
      for (const { resolve } of waiting) resolve();
    }
    this.#flushing = undefined;
  }

  /** After a failed write or sync the state of the disk is unknown: nothing is written any more. */
  #fail(failure: EnvironmentError, waiting: readonly Waiting[]): void {
    this.#failure = failure;
    for (const { reject } of [...waiting, ...this.#waiting]) reject(failure);
    this.#waiting = [];
  }

  async #write(bytes: Uint8Array, pieces: readonly Piece[]): Promise<void> {
    for (const [i, { begins, start }] of pieces.entries()) {
      const piece = bytes.subarray(start, pieces[i + 1]?.start);
      if (begins === undefined) await this.#timed(this.#file.write(piece));
      else await this.#begin(begins, piece);
    }
  }

  /**
   * Closes the segment and goes over to the next one, which gets its name when it is durable: a reader finds the old
   * one complete or the new one there.
   */
  async #begin(name: SegmentName, bytes: Uint8Array): Promise<void> {
    await this.#file.truncate();
    await this.#timed(this.#file.sync());
    const temporary = join(this.#directory, `${name.sequence % 2}.tmp`);
    const next = await SegmentFile.create(temporary, this.#segmentBytes, !this.#unsafeNoFsync);
    const old = this.#file;
    this.#file = next;
    await old.close();
    await this.#timed(next.write(bytes));
    const path = join(this.#directory, formatSegmentName(name));
    await rename(temporary, path);
    if (!this.#unsafeNoFsync) await syncDirectory(this.#directory);
    this.#logger.info("created a new WAL segment", { path });
  }

  async #timed(durable: Promise<void>): Promise<void> {
    const start = performance.now();
    await durable;
    if (this.#unsafeNoFsync) return;
    const seconds = (performance.now() - start) / 1000;
    this.#onSync?.(seconds);
    if (seconds > SLOW_SYNC_SECONDS)
      this.#logger.warn("slow fdatasync", {
        took: `${seconds.toFixed(3)}s`,
        "expected-duration": `${SLOW_SYNC_SECONDS}s`,
      });
  }
}
