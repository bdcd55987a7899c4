/**
 * A backend in an SQLite file. Writes go to a writer (writer-host.ts) and stay in memory until it has committed them.
 * Reads try the recent writes, then the value cache, then the file. Only a read of old data waits for the disk.
 */

import type Database from "better-sqlite3";
import { assert } from "#lib/assert.ts";
import { encodeLatin1 } from "#lib/bytes/latin1.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { isUpgraded } from "#lib/start-thread.ts";
import type {
  Backend,
  BackendBucket,
  BackendView,
  BucketEntry,
  RevisionId,
  SizedRevision,
  StoredRevision,
} from "../backend.ts";
import { CONSISTENT_INDEX, readConsistentIndex, TERM } from "../consistent-index.ts";
import { getGenerationPath, promoteToGeneration, removeGeneration } from "../generations.ts";
import { encodeUint64, type RevisionKey, toMapKey } from "../revision-key.ts";
import { RawFile } from "../transfer/raw-file.ts";
import { BatchWriter } from "./batch.ts";
import { RevisionCache } from "./revision-cache.ts";
import { fromSqliteFailure } from "./sqlite-failure.ts";
import { FileContents, freeSlice, openFile } from "./sqlite-file.ts";
import { SqliteView } from "./sqlite-view.ts";
import { ThreadCalls } from "./thread-calls.ts";
import { ValueCache } from "./value-cache.ts";
import { WriterHost } from "./writer-host.ts";
import {
  BARRIER,
  BARRIER_STATE,
  createBarrier,
  createSharedState,
  markReady,
  SHARED_NUMBER,
  SHARED_WORD,
  type WriterMessage,
} from "./writer-protocol.ts";

/** The two caches and the unwritten changes make up the backend's memory use. */
const REVISION_CACHE_BYTES = 8 * 1024 * 1024;
const VALUE_CACHE_BYTES = 32 * 1024 * 1024;
/** Changes go to the writer in chunks of this size, so that it can work while the transaction is still open. */
const CHUNK_BYTES = 256 * 1024;
/** A transaction commits after the entry that takes it over this size. */
const TRANSACTION_BYTES_MAX = 16 * 1024 * 1024;
/** Backpressure: above this backlog, `commit` blocks until the writer catches up. */
const UNWRITTEN_BYTES_MAX = 256 * 1024 * 1024;
/** How often a blocked `commit` checks whether the writer has failed. */
const DISK_WAIT_MS = 1000;
/**
 * How long a view on the main thread waits for the writer before it fails. Without a limit, it would wait forever for a
 * writer that could not start.
 */
const VIEW_WAIT_MS_MAX = 10_000;
/** The number of revisions read from the cache at a time. */
const SLICE_PUTS = 1000;
/** Each view has a thread, and blocks SQLite's checkpoints while it is open. */
const VIEWS_MAX = 8;
/** Reading a database of this size blocks the main thread no longer than starting a thread would. */
const SMALL_FILE_BYTES = 256 * 1024;

/** A change to a small bucket that may not be in the file yet. */
interface Item {
  /** The number of its transaction. */
  readonly batch: number;
  /** Undefined for a deletion. */
  readonly value: Uint8Array | undefined;
}

/** The changes of one transaction. */
interface Batch {
  readonly number: number;
  /** Deleted revisions, which stay in the file until the writer commits. */
  readonly deleted: Set<RevisionKey>;
  readonly items: string[];
  bytes: number;
  /** The newest main revision at the end of the transaction. */
  lastMain: number;
}

export interface SqliteBackendOptions {
  /** `member/snap`, which must exist. */
  readonly folder: string;
  readonly generation: number;
  /** `--unsafe-no-fsync` */
  readonly unsafeNoFsync?: boolean;
  /** Called with the duration of each commit. */
  readonly onCommit?: (seconds: number) => void;
}

export class SqliteBackend implements Backend {
  readonly failed: Promise<EnvironmentError>;
  readonly #options: SqliteBackendOptions;
  readonly #writer: WriterHost;
  readonly #shared = createSharedState();
  readonly #ended = Promise.withResolvers<void>();
  readonly #failing = Promise.withResolvers<EnvironmentError>();
  #failure: EnvironmentError | undefined;
  #closing: Promise<void> | undefined;
  #defragmenting: Promise<void> | undefined;

  #generation: number;
  #db: Database.Database;
  #file: FileContents;
  /** Opened for the first view for a peer. */
  #rawFile: RawFile | undefined;
  readonly #values = new ValueCache<RevisionKey>(VALUE_CACHE_BYTES);
  readonly #recent = new RevisionCache(REVISION_CACHE_BYTES);
  readonly #items = new Map<string, Item>();
  #batch: Batch = newBatch(1);
  /** Ended transactions that the writer has not committed yet. */
  #batches: Batch[] = [];
  #unwritten = 0;
  readonly #chunk = new BatchWriter();
  #changes = 0;
  #isIndexChanged = false;
  #isCommitting = true;
  /** Another file is about to replace this one. */
  #isReplacing = false;
  #isReplaced = false;
  #last: RevisionId;
  #consistent: { readonly index: number; readonly term: number };

  readonly #calls = new ThreadCalls<void>();
  readonly #views = new Set<SqliteView>();

  /** Opens an existing generation. @throws EnvironmentError */
  constructor(options: SqliteBackendOptions) {
    const { folder, generation, unsafeNoFsync = false } = options;
    const shared = this.#shared;
    shared.words[SHARED_WORD.generation] = generation;
    this.#options = options;
    this.#generation = generation;
    this.failed = this.#failing.promise;
    this.#writer = new WriterHost({ folder, generation, shared, unsafeNoFsync }, (message) =>
      this.#onMessage(message),
    );
    try {
      [this.#db, this.#file] = this.#openFile();
      this.#last = this.#file.readLastRevision() ?? { main: 0, sub: 0 };
      this.#consistent = readConsistentIndex(this);
    } catch (error) {
      this.#writer.send({ type: "close" });
      throw error;
    }
  }

  get consistentIndex(): number {
    return this.#consistent.index;
  }

  get changes(): number {
    return this.#changes;
  }

  get size(): number {
    return (this.#shared.numbers[SHARED_NUMBER.size] ?? 0) + this.#unwritten;
  }

  get sizeInUse(): number {
    return (this.#shared.numbers[SHARED_NUMBER.sizeInUse] ?? 0) + this.#unwritten;
  }

  putRevision(main: number, sub: number, isTombstone: boolean, value: Uint8Array): void {
    const last = this.#last;
    assert(
      last.main < main || (last.main === main && last.sub < sub),
      () => `revision ${main}/${sub} is put after ${last.main}/${last.sub}`,
    );
    this.#last = { main, sub };
    this.#recent.add(main, sub, isTombstone, value);
    this.#chunk.putRevision(main, sub, isTombstone, value);
    this.#countChange();
  }

  getRevision(main: number, sub: number): Uint8Array | undefined {
    const recent = this.#recent.get(main, sub);
    if (recent !== undefined) return recent;
    const key = toMapKey(main, sub);
    const cached = this.#values.get(key);
    if (cached !== undefined) return cached;
    const value = this.#isDeleted(main, sub) ? undefined : this.#file.getRevision(main, sub);
    if (value !== undefined) this.#values.set(key, value);
    return value;
  }

  getRevisions(wanted: readonly SizedRevision[]): readonly (Uint8Array | undefined)[] {
    const recent = wanted.map(({ main, sub }) => this.#recent.get(main, sub));
    const inFile = this.#file.getRevisions(wanted.filter((_, at) => recent[at] === undefined)).values();
    return recent.map((value) => value ?? inFile.next().value);
  }

  deleteRevisions(revisions: Iterable<RevisionId>): void {
    for (const { main, sub } of revisions) {
      const key = toMapKey(main, sub);
      this.#batch.deleted.add(key);
      this.#recent.delete(main, sub);
      this.#values.delete(key);
      this.#chunk.deleteRevision(main, sub);
      this.#countChange();
    }
  }

  *revisions(fromMain: number, lifetime?: "owned" | "borrowed"): Generator<StoredRevision> {
    let from: RevisionId = { main: fromMain, sub: 0 };
    for (;;) {
      // The file has the older revisions, and the cache has all that the file lacks.
      const inFile = this.#file.readSliceFrom(from);
      const slice = inFile.revisions.length > 0 ? inFile.revisions : this.#recent.slice(from, SLICE_PUTS);
      const last = slice.at(-1);
      if (last === undefined) return;
      for (const revision of slice) if (!this.#isDeleted(revision.main, revision.sub)) yield revision;
      if (lifetime === "borrowed") freeSlice(inFile);
      from = { main: last.main, sub: last.sub + 1 };
    }
  }

  get(bucket: BackendBucket, key: string): Uint8Array | undefined {
    const change = this.#items.get(`${bucket}\0${key}`);
    return change === undefined ? this.#file.get(bucket, encodeLatin1(key)) : change.value;
  }

  put(bucket: BackendBucket, key: string, value: Uint8Array): void {
    assert(key !== "", () => `an item in the bucket ${bucket} has no key`);
    this.#chunk.put(bucket, key, value);
    this.#changeItem(`${bucket}\0${key}`, value);
  }

  delete(bucket: BackendBucket, key: string): void {
    this.#chunk.delete(bucket, key);
    this.#changeItem(`${bucket}\0${key}`, undefined);
  }

  entries(bucket: BackendBucket): readonly BucketEntry[] {
    const inFile = this.#file.entries(bucket);
    const prefix = `${bucket}\0`;
    const changed = [...this.#items].filter(([key]) => key.startsWith(prefix));
    if (changed.length === 0) return inFile;
    const entries = new Map(inFile);
    for (const [key, { value }] of changed) {
      if (value === undefined) entries.delete(key.slice(prefix.length));
      else entries.set(key.slice(prefix.length), value);
    }
    return [...entries].toSorted(([a], [b]) => (a < b ? -1 : 1));
  }

  setConsistentIndex(index: number, term: number): void {
    this.#consistent = { index, term };
    if (!this.#isIndexChanged) this.#changes += 1;
    this.#isIndexChanged = true;
    if (this.#batch.bytes + this.#chunk.length > TRANSACTION_BYTES_MAX) this.commit();
  }

  commit(): void {
    if (!this.#isCommitting) return;
    if (this.#isIndexChanged) {
      this.#isIndexChanged = false;
      this.put("meta", CONSISTENT_INDEX, encodeUint64(this.#consistent.index));
      this.put("meta", TERM, encodeUint64(this.#consistent.term));
    }
    this.#changes = 0;
    this.#sendChunk();
    if (this.#batch.bytes === 0) return;
    this.#writer.send({ type: "commit", batch: this.#batch.number });
    this.#batch.lastMain = this.#last.main;
    this.#batches.push(this.#batch);
    this.#batch = newBatch(this.#batch.number + 1);
    this.#releaseCommitted();
    this.#waitForDisk(UNWRITTEN_BYTES_MAX);
  }

  stopCommitting(): void {
    this.#isCommitting = false;
  }

  async makeDurable(): Promise<number> {
    assert(this.#isCommitting, () => "cannot make the database durable after the member has failed");
    this.commit();
    const { index } = this.#consistent;
    await this.#call("sync");
    return index;
  }

  get viewCount(): number {
    return this.#views.size;
  }

  /** @throws RefusedError too_many_views */
  takeView(isForPeer = false): BackendView {
    if (this.#views.size >= VIEWS_MAX)
      throw new RefusedError("too_many_views", `${VIEWS_MAX} views of the v3 database are open`, {
        advice: "try again when one has closed",
      });
    this.commit();
    const barrier = createBarrier();
    this.#releaseCommitted();
    const isWriterIdle =
      this.#unwritten === 0 && this.#defragmenting === undefined && this.#failure === undefined;
    const isQuick = isWriterIdle && !isForPeer && this.sizeInUse <= SMALL_FILE_BYTES;
    const thread = isQuick || isUpgraded() ? "main" : "own";
    if (thread === "main") {
      // Only this thread sends writes, so the writer need not pause once it has committed them all.
      this.#waitForDisk(0, performance.now() + VIEW_WAIT_MS_MAX);
      if (this.#unwritten === 0) markReady(new Int32Array(barrier), this.#generation);
      else new Int32Array(barrier)[BARRIER_STATE] = BARRIER.ended;
    }
    const data = { folder: this.#options.folder, barrier };
    if (isForPeer) this.#rawFile ??= RawFile.tryOpen(this.path);
    const view: SqliteView = new SqliteView(data, thread, this.#rawFile, () => this.#views.delete(view));
    this.#views.add(view);
    if (thread === "own") this.#writer.send({ type: "view", barrier, shouldCheckpoint: isForPeer });
    return view;
  }

  /**
   * Only one defragmentation runs at a time, because a second would delete the file that this thread is about to open.
   * Calls that arrive meanwhile share the next one.
   * @throws EnvironmentError
   */
  async defragment(): Promise<void> {
    if (this.#defragmenting !== undefined) await Promise.allSettled([this.#defragmenting]);
    // Skip it, because the replacement has no free pages, and a defragmented copy would take the generation number that
    // the replacement needs.
    if (this.#isReplacing) return;
    if (this.#closing !== undefined)
      throw new EnvironmentError("backend_closed", `v3 database ${this.path}: it is closed`);
    this.commit();
    this.#defragmenting ??= this.#call("defragment").finally(() => (this.#defragmenting = undefined));
    await this.#defragmenting;
  }

  get path(): string {
    return getGenerationPath(this.#options.folder, this.#generation);
  }

  /**
   * Makes the complete file at `path` the next generation and opens it. This backend stays readable until `close`,
   * which deletes its file. Further writes to it are discarded.
   * @throws EnvironmentError
   */
  async replaceWith(path: string): Promise<SqliteBackend> {
    // Wait for a running defragmentation, which also takes the next generation number.
    this.#isReplacing = true;
    await this.makeDurable();
    this.#releaseCommitted();
    const generation = this.#generation + 1;
    promoteToGeneration(path, this.#options.folder, generation);
    this.#isReplaced = true;
    return new SqliteBackend({ ...this.#options, generation });
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.commit();
    for (const view of this.#views) view.close();
    // Close this connection before the writer's, because the last connection cleans up.
    this.#db.close();
    this.#writer.send({ type: "close" });
    await this.#ended.promise;
    this.#releaseRawFile();
    if (this.#isReplaced) removeGeneration(this.#options.folder, this.#generation);
  }

  #openFile(): [Database.Database, FileContents] {
    const db = openFile(this.path, "read");
    return [db, new FileContents(db, this.path)];
  }

  #releaseRawFile(): void {
    this.#rawFile?.release();
    this.#rawFile = undefined;
  }

  /** Whether a pending transaction deletes the revision, which the file may still contain. */
  #isDeleted(main: number, sub: number): boolean {
    // The size check avoids building a key for each revision during the scan at start-up.
    const isDeletedIn = ({ deleted }: Batch): boolean => deleted.size > 0 && deleted.has(toMapKey(main, sub));
    return isDeletedIn(this.#batch) || this.#batches.some(isDeletedIn);
  }

  #changeItem(key: string, value: Uint8Array | undefined): void {
    this.#items.set(key, { batch: this.#batch.number, value });
    this.#batch.items.push(key);
    this.#countChange();
  }

  #countChange(): void {
    this.#changes += 1;
    if (this.#chunk.length >= CHUNK_BYTES) this.#sendChunk();
  }

  #sendChunk(): void {
    const { length } = this.#chunk;
    if (length === 0) return;
    this.#batch.bytes += length;
    this.#unwritten += length;
    this.#writer.send({ type: "chunk", bytes: this.#chunk.take() });
  }

  /** Releases the transactions that the writer has committed. */
  #releaseCommitted(): void {
    // Read `committed` first. Otherwise we could see a commit to the next generation without seeing that generation.
    const committed = Atomics.load(this.#shared.words, SHARED_WORD.committed);
    const generation = Atomics.load(this.#shared.words, SHARED_WORD.generation);
    if (generation !== this.#generation) {
      this.#generation = generation;
      this.#releaseRawFile();
      if (this.#db.open) {
        this.#db.close();
        [this.#db, this.#file] = this.#openFile();
      }
    }
    const count = this.#batches.findIndex(({ number }) => number > committed);
    const done = this.#batches.splice(0, count === -1 ? this.#batches.length : count);
    for (const batch of done) this.#release(batch);
  }

  #release({ number, items, bytes, lastMain }: Batch): void {
    this.#recent.markWritten(lastMain);
    for (const key of items) if (this.#items.get(key)?.batch === number) this.#items.delete(key);
    this.#unwritten -= bytes;
  }

  #waitForDisk(unwrittenMax: number, deadline = Number.POSITIVE_INFINITY): void {
    const { words } = this.#shared;
    while (this.#unwritten > unwrittenMax && Atomics.load(words, SHARED_WORD.failed) === 0) {
      if (performance.now() > deadline) return;
      const [oldest] = this.#batches;
      Atomics.wait(words, SHARED_WORD.committed, (oldest?.number ?? 0) - 1, DISK_WAIT_MS);
      this.#releaseCommitted();
    }
  }

  #call(type: "sync" | "defragment"): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return this.#calls.start((call) => this.#writer.send({ type, call }));
  }

  #onMessage(message: WriterMessage): void {
    this.#releaseCommitted();
    switch (message.type) {
      case "ready":
        break;
      case "committed":
        this.#options.onCommit?.(message.seconds);
        break;
      case "done":
        this.#calls.settle(message);
        break;
      case "failed":
        this.#failure = fromSqliteFailure(message.failure);
        this.#failing.resolve(this.#failure);
        break;
      case "closed":
        this.#ended.resolve();
        break;
      default:
        message satisfies never;
    }
  }
}

const newBatch = (number: number): Batch => ({
  number,
  deleted: new Set(),
  items: [],
  bytes: 0,
  lastMain: 0,
});
