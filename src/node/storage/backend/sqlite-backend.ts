/**
 * A backend in an SQLite file. What is put is kept in memory and handed to a thread that writes it; it stays in memory
 * until that thread has committed it, and is looked for there first. Behind it are the values used lately, then the file,
 * which this thread only reads. So nothing here waits for the disk but a read of something old.
 */
import type { Worker } from "node:worker_threads";
import type Database from "better-sqlite3";
import { assert } from "../../../lib/assert.ts";
import { type EnvironmentError, RefusedError } from "../../../lib/errors.ts";
import { bytesOfLatin1 } from "../../../lib/latin1.ts";
import { threadStarter } from "../../../lib/start-thread.ts";
import type { Backend, BackendView, Bucket, BucketEntry, RevisionId, StoredRevision } from "./backend.ts";
import { BatchWriter } from "./batch.ts";
import { CONSISTENT_INDEX, readConsistentIndex, TERM } from "./consistent-index.ts";
import { generationPath, promote, removeGeneration } from "./generations.ts";
import { RecentRevisions } from "./revision-cache.ts";
import { uint64Bytes } from "./revision-key.ts";
import { fromFailure } from "./sqlite-failure.ts";
import { FileContents, openFile } from "./sqlite-file.ts";
import { SqliteView } from "./sqlite-view.ts";
import { HotValues } from "./value-cache.ts";
import {
  makeGate,
  makeShared,
  NUMBER,
  type SharedState,
  sharedState,
  WORD,
  type WriterData,
  type WriterMessage,
  type WriterOrder,
} from "./writer-protocol.ts";

const startThread = threadStarter(import.meta.url, "writer-thread");

/** Of revisions put lately, and of values read lately; with what is on its way to the file, this is what a backend takes. */
const RECENT_BYTES = 32 * 1024 * 1024;
const HOT_BYTES = 32 * 1024 * 1024;
/** Changes are handed to the writer in pieces of so many bytes, so that it works while a transaction goes on. */
const PIECE_BYTES = 256 * 1024;
/** A transaction of more ends with the entry that makes it so large. */
const TRANSACTION_BYTES_MAX = 16 * 1024 * 1024;
/** On their way to the file. Whoever brings more waits for the disk: faster than the disk nobody can be for long. */
const UNWRITTEN_BYTES_MAX = 256 * 1024 * 1024;
/** Between two looks whether the disk can still be written, when it is waited for. */
const DISK_WAIT_MS = 1000;
/** Revisions that are read in one go where they are in memory. */
const SLICE_PUTS = 1000;
/** Each has a thread, and holds up the moving of SQLite's log into its file until it has read what it was asked for. */
const VIEWS_MAX = 8;

/** Of a revision: a number, while the sub fits behind the point; a string would have to be made, and hashed, for each. */
type RevisionKey = number | string;
const SUBS_IN_NUMBER = 2 ** 20;
const MAINS_IN_NUMBER = 2 ** 32;

function keyOf(main: number, sub: number): RevisionKey {
  if (sub === 0) return main;
  return sub < SUBS_IN_NUMBER && main < MAINS_IN_NUMBER ? main + sub / SUBS_IN_NUMBER : `${main}/${sub}`;
}

/** An item that the file may not have so yet. */
interface Item {
  /** Of the transaction that it belongs to. */
  readonly batch: number;
  /** Undefined: deleted. */
  readonly value: Uint8Array | undefined;
}

/** What a transaction has changed. */
interface Batch {
  readonly number: number;
  /** Revisions: the file has them until it is committed. */
  readonly deleted: Set<RevisionKey>;
  readonly items: string[];
  bytes: number;
  /** Of the newest revision when it ended. */
  lastMain: number;
}

export interface SqliteBackendOptions {
  /** `member/snap`. */
  readonly folder: string;
  readonly generation: number;
  /** `--unsafe-no-fsync` */
  readonly unsafeNoFsync?: boolean;
  /** A transaction is in the file. @param seconds That it took. */
  readonly onCommit?: (seconds: number) => void;
}

export class SqliteBackend implements Backend {
  readonly failed: Promise<EnvironmentError>;
  readonly #folder: string;
  readonly #options: SqliteBackendOptions;
  readonly #worker: Worker;
  readonly #shared: SharedState;
  readonly #ended = Promise.withResolvers<void>();
  readonly #failing = Promise.withResolvers<EnvironmentError>();
  #failure: EnvironmentError | undefined;
  #closing: Promise<void> | undefined;

  #generation: number;
  #db: Database.Database;
  #file: FileContents;
  readonly #hot = new HotValues<RevisionKey>(HOT_BYTES);
  readonly #recent = new RecentRevisions(RECENT_BYTES);
  readonly #items = new Map<string, Item>();
  #batch: Batch = newBatch(1);
  /** Those that are not committed, without the one that is being filled. */
  #batches: Batch[] = [];
  #unwritten = 0;
  readonly #piece = new BatchWriter();
  #changes = 0;
  #isIndexChanged = false;
  /** Another file is about to take the place of this one. */
  #isEnding = false;
  #isSucceeded = false;
  #last: RevisionId;
  #consistent: { readonly index: number; readonly term: number };

  readonly #calls = new Map<number, PromiseWithResolvers<void>>();
  #callCount = 0;
  readonly #views = new Set<SqliteView>();

  private constructor(options: SqliteBackendOptions, worker: Worker, shared: SharedState) {
    this.#folder = options.folder;
    this.#options = options;
    this.#generation = options.generation;
    this.#worker = worker;
    this.#shared = shared;
    this.failed = this.#failing.promise;
    [this.#db, this.#file] = this.#openFile();
    this.#last = this.#file.last() ?? { main: 0, sub: 0 };
    this.#consistent = readConsistentIndex(this);
  }

  /** Opens the file of a generation, which is there. @throws EnvironmentError */
  static async open(options: SqliteBackendOptions): Promise<SqliteBackend> {
    const shared = makeShared();
    const state = sharedState(shared);
    state.words[WORD.generation] = options.generation;
    const { folder, generation, unsafeNoFsync = false } = options;
    const workerData: WriterData = { folder, generation, shared, unsafeNoFsync };
    const worker = startThread({
      workerData,
      name: "v3-writer",
    });
    // Nothing throws there but our own bugs, and those stop the process.
    worker.on("error", (error) => {
      throw error;
    });
    const first = await new Promise<WriterMessage>((resolve) => {
      worker.once("message", resolve);
    });
    try {
      if (first.type === "failed") throw fromFailure(first.failure);
      const backend = new SqliteBackend(options, worker, state);
      worker.on("message", (message: WriterMessage) => backend.#take(message));
      return backend;
    } catch (error) {
      await worker.terminate();
      throw error;
    }
  }

  get consistentIndex(): number {
    return this.#consistent.index;
  }

  get consistentTerm(): number {
    return this.#consistent.term;
  }

  get changes(): number {
    return this.#changes;
  }

  get size(): number {
    return (this.#shared.numbers[NUMBER.size] ?? 0) + this.#unwritten;
  }

  get sizeInUse(): number {
    return (this.#shared.numbers[NUMBER.sizeInUse] ?? 0) + this.#unwritten;
  }

  putRevision(main: number, sub: number, isTombstone: boolean, value: Uint8Array): void {
    const last = this.#last;
    assert(
      last.main < main || (last.main === main && last.sub < sub),
      () => `revision ${main}/${sub} is put after ${last.main}/${last.sub}`,
    );
    this.#last = { main, sub };
    this.#recent.add(main, sub, isTombstone, value);
    this.#piece.putRevision(main, sub, isTombstone, value);
    this.#changed();
  }

  getRevision(main: number, sub: number): Uint8Array | undefined {
    const recent = this.#recent.get(main, sub);
    if (recent !== undefined) return recent;
    const key = keyOf(main, sub);
    const hot = this.#hot.get(key);
    if (hot !== undefined) return hot;
    const value = this.#isDeleted(main, sub) ? undefined : this.#file.getRevision(main, sub);
    if (value !== undefined) this.#hot.set(key, value);
    return value;
  }

  deleteRevisions(revisions: Iterable<RevisionId>): void {
    for (const { main, sub } of revisions) {
      const key = keyOf(main, sub);
      this.#batch.deleted.add(key);
      this.#recent.delete(main, sub);
      this.#hot.delete(key);
      this.#piece.deleteRevision(main, sub);
      this.#changed();
    }
  }

  *revisions(fromMain: number, toMain: number = Number.POSITIVE_INFINITY): Generator<StoredRevision> {
    let from: RevisionId = { main: fromMain, sub: 0 };
    for (;;) {
      // Whatever is not in the file now is in memory now: what comes first is in the file.
      const inFile = this.#file.slice(from);
      const slice = inFile.length > 0 ? inFile : this.#recent.slice(from, SLICE_PUTS);
      const last = slice.at(-1);
      if (last === undefined) return;
      for (const revision of slice) {
        if (revision.main >= toMain) return;
        if (!this.#isDeleted(revision.main, revision.sub)) yield revision;
      }
      from = { main: last.main, sub: last.sub + 1 };
    }
  }

  get(bucket: Bucket, key: string): Uint8Array | undefined {
    const change = this.#items.get(`${bucket}\0${key}`);
    return change === undefined ? this.#file.get(bucket, bytesOfLatin1(key)) : change.value;
  }

  put(bucket: Bucket, key: string, value: Uint8Array): void {
    assert(key !== "", () => `an item in the bucket ${bucket} has no key`);
    this.#piece.put(bucket, key, value);
    this.#changeItem(`${bucket}\0${key}`, value);
  }

  delete(bucket: Bucket, key: string): void {
    this.#piece.delete(bucket, key);
    this.#changeItem(`${bucket}\0${key}`, undefined);
  }

  entries(bucket: Bucket): readonly BucketEntry[] {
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
    if (this.#batch.bytes + this.#piece.length > TRANSACTION_BYTES_MAX) this.commit();
  }

  commit(): void {
    if (this.#isIndexChanged) {
      this.#isIndexChanged = false;
      this.put("meta", CONSISTENT_INDEX, uint64Bytes(this.#consistent.index));
      this.put("meta", TERM, uint64Bytes(this.#consistent.term));
    }
    this.#changes = 0;
    this.#sendPiece();
    if (this.#batch.bytes === 0) return;
    this.#order({ type: "commit", batch: this.#batch.number });
    this.#batch.lastMain = this.#last.main;
    this.#batches.push(this.#batch);
    this.#batch = newBatch(this.#batch.number + 1);
    this.#settle();
    this.#waitForDisk();
  }

  async makeDurable(): Promise<number> {
    this.commit();
    const { index } = this.#consistent;
    await this.#call((call) => ({ type: "sync", call }));
    return index;
  }

  get viewCount(): number {
    return this.#views.size;
  }

  /** @throws RefusedError too_many_views; InstallationChangedError */
  takeView(): BackendView {
    if (this.#views.size >= VIEWS_MAX)
      throw new RefusedError(
        "too_many_views",
        `${VIEWS_MAX} views of the v3 database are open; wait for one to end`,
      );
    this.commit();
    const gate = makeGate();
    const view: SqliteView = new SqliteView(this.#folder, gate, () => this.#views.delete(view));
    this.#views.add(view);
    this.#order({ type: "view", gate });
    return view;
  }

  async defragment(): Promise<void> {
    // What comes has no holes; and a copy of this file would get the name that is to be its.
    if (this.#isEnding) return;
    this.commit();
    await this.#call((call) => ({ type: "defragment", call }));
  }

  /** Of the file. */
  get path(): string {
    return generationPath(this.#folder, this.#generation);
  }

  /**
   * Makes the complete file at `path` the one that counts, and opens it. This one can be read until it is closed; what is
   * put here counts no more, and with `close` its file is gone.
   * @throws EnvironmentError
   */
  async succeedBy(path: string): Promise<SqliteBackend> {
    // Whatever is under way has then had its time: a defragmentation takes the next number, too.
    this.#isEnding = true;
    await this.makeDurable();
    this.#settle();
    this.#isSucceeded = true;
    const generation = this.#generation + 1;
    promote(path, this.#folder, generation);
    return SqliteBackend.open({ ...this.#options, generation });
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.commit();
    for (const view of this.#views) view.close();
    // Before the writer's: the last connection tidies up.
    this.#db.close();
    this.#order({ type: "close" });
    await this.#ended.promise;
    if (this.#isSucceeded) removeGeneration(this.#folder, this.#generation);
  }

  #openFile(): [Database.Database, FileContents] {
    const db = openFile(this.path, "read");
    return [db, new FileContents(db, this.path)];
  }

  /** Though the file may have it still. */
  #isDeleted(main: number, sub: number): boolean {
    // At a start, when all are read, nothing is deleted, and no key has to be made to find that out.
    const isIn = ({ deleted }: Batch): boolean => deleted.size > 0 && deleted.has(keyOf(main, sub));
    return isIn(this.#batch) || this.#batches.some(isIn);
  }

  #changeItem(key: string, value: Uint8Array | undefined): void {
    this.#items.set(key, { batch: this.#batch.number, value });
    this.#batch.items.push(key);
    this.#changed();
  }

  #changed(): void {
    this.#changes += 1;
    if (this.#piece.length >= PIECE_BYTES) this.#sendPiece();
  }

  #sendPiece(): void {
    const { length } = this.#piece;
    if (length === 0) return;
    this.#batch.bytes += length;
    this.#unwritten += length;
    const bytes = this.#piece.take();
    this.#order({ type: "piece", bytes }, [bytes.buffer]);
  }

  /** Forgets what is in the file by now. */
  #settle(): void {
    // In this order: what is committed in the next file is looked for there.
    const committed = Atomics.load(this.#shared.words, WORD.committed);
    const generation = Atomics.load(this.#shared.words, WORD.generation);
    if (generation !== this.#generation) {
      this.#generation = generation;
      if (this.#db.open) {
        this.#db.close();
        [this.#db, this.#file] = this.#openFile();
      }
    }
    const count = this.#batches.findIndex(({ number }) => number > committed);
    const done = this.#batches.splice(0, count === -1 ? this.#batches.length : count);
    for (const batch of done) this.#forget(batch);
  }

  #forget({ number, items, bytes, lastMain }: Batch): void {
    this.#recent.written(lastMain);
    for (const key of items) if (this.#items.get(key)?.batch === number) this.#items.delete(key);
    this.#unwritten -= bytes;
  }

  #waitForDisk(): void {
    const { words } = this.#shared;
    while (this.#unwritten > UNWRITTEN_BYTES_MAX && Atomics.load(words, WORD.failed) === 0) {
      const [oldest] = this.#batches;
      Atomics.wait(words, WORD.committed, (oldest?.number ?? 0) - 1, DISK_WAIT_MS);
      this.#settle();
    }
  }

  #call(order: (call: number) => WriterOrder): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const waiting = Promise.withResolvers<void>();
    this.#callCount += 1;
    this.#calls.set(this.#callCount, waiting);
    this.#order(order(this.#callCount));
    return waiting.promise;
  }

  #take(message: WriterMessage): void {
    this.#settle();
    switch (message.type) {
      case "ready":
        break;
      case "committed":
        this.#options.onCommit?.(message.seconds);
        break;
      case "done": {
        const { call, failure } = message;
        const waiting = this.#calls.get(call);
        this.#calls.delete(call);
        if (failure === undefined) waiting?.resolve();
        else waiting?.reject(fromFailure(failure));
        break;
      }
      case "failed":
        this.#failure = fromFailure(message.failure);
        this.#failing.resolve(this.#failure);
        break;
      case "closed":
        this.#ended.resolve();
        break;
      default:
        message satisfies never;
    }
  }

  #order(order: WriterOrder, transfer: readonly ArrayBuffer[] = []): void {
    this.#worker.postMessage(order, transfer);
  }
}

const newBatch = (number: number): Batch => ({
  number,
  deleted: new Set(),
  items: [],
  bytes: 0,
  lastMain: 0,
});
