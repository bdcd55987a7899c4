/** Writes a backend's file: commits, checkpoints, syncs and defragmentation. Every command blocks its thread. */
import { closeSync, fsyncSync, openSync, rmSync } from "node:fs";
import { join } from "node:path";
import type Database from "better-sqlite3";
import { syncPath } from "#lib/files/sync-directory.ts";
import { getGenerationPath, promoteToGeneration, removeGeneration } from "../generations.ts";
import { readBatch } from "./batch.ts";
import { type SqliteFailure, toSqliteFailure } from "./sqlite-failure.ts";
import { configureWriter, createEmpty, openFile, PAGE_BYTES, withSqliteErrors } from "./sqlite-file.ts";
import { FileWriter } from "./sqlite-writer.ts";
import {
  BARRIER,
  BARRIER_CHECKPOINTED,
  BARRIER_STATE,
  BARRIER_WAIT_MS,
  markReady,
  SHARED_NUMBER,
  SHARED_WORD,
  type WriterCommand,
  type WriterData,
  type WriterMessage,
} from "./writer-protocol.ts";

/**
 * The bytes in SQLite's log between checkpoints. The value is large enough that hot pages are rarely copied, and small
 * enough that a checkpoint is short.
 */
const CHECKPOINT_BYTES = 16 * 1024 * 1024;
/** Even the smallest commit logs a page of each table and of the index. */
const COMMIT_BYTES = 3 * PAGE_BYTES;
/**
 * A full checkpoint waits this long for older readers. That is enough for the main thread's reads to finish, but not
 * for a view to close.
 */
const READERS_WAIT_MS = 100;

interface OpenFile {
  readonly db: Database.Database;
  readonly target: FileWriter;
  /** The file descriptor of SQLite's log. */
  readonly log: number;
}

export class BackendWriter {
  readonly #data: WriterData;
  readonly #send: (message: WriterMessage) => void;
  #generation: number;
  /** The open file, or the reason why nothing more is written. */
  #state: OpenFile | SqliteFailure;
  #logBytes = 0;

  /** @throws EnvironmentError if the file cannot be opened for writing. */
  constructor(data: WriterData, send: (message: WriterMessage) => void) {
    this.#data = data;
    this.#send = send;
    this.#generation = data.generation;
    this.#state = withSqliteErrors(this.#path, () => this.#open());
  }

  /** The reason why nothing more is written, or undefined while the writer is healthy. */
  get failure(): SqliteFailure | undefined {
    return "db" in this.#state ? undefined : this.#state;
  }

  /** Executes a command. Failures are sent as messages, so this only throws on a bug of ours. */
  handle(command: WriterCommand): void {
    try {
      if ("db" in this.#state) this.#execute(command, this.#state);
    } catch (error) {
      this.#state = this.#fail(error);
    }
    if (this.failure !== undefined) this.reject(command, this.failure);
    if (command.type === "close") this.#send({ type: "closed" });
  }

  /** Fails a command that will not be executed, so that its caller stops waiting. */
  reject(command: WriterCommand, failure: SqliteFailure): void {
    if (command.type === "sync" || command.type === "defragment")
      this.#send({ type: "done", call: command.call, failure });
    if (command.type === "view") {
      const barrier = new Int32Array(command.barrier);
      Atomics.store(barrier, BARRIER_STATE, BARRIER.ended);
      Atomics.notify(barrier, BARRIER_STATE);
    }
  }

  /** Closes the file without a checkpoint, so that another writer can continue. Call it between transactions. */
  release(): void {
    if (!("db" in this.#state)) return;
    const { db, log } = this.#state;
    this.#state = { code: "backend_closed", problem: `v3 database ${this.#path}: it is closed` };
    closeSync(log);
    db.close();
  }

  get #path(): string {
    return getGenerationPath(this.#data.folder, this.#generation);
  }

  #execute(command: WriterCommand, { db, target, log }: OpenFile): void {
    switch (command.type) {
      case "chunk":
        if (!db.inTransaction) db.exec("BEGIN IMMEDIATE");
        readBatch(command.bytes, target);
        target.flush();
        this.#logBytes += command.bytes.length;
        // Free the chunk now. This thread creates so little garbage that the collector would let dozens of megabytes
        // pile up.
        command.bytes.buffer.transfer(0);
        break;
      case "commit":
        this.#commit(db, command.batch);
        break;
      case "sync":
        // Syncing the log is enough, because checkpointed commits are already durable.
        if (!this.#data.unsafeNoFsync) fsyncSync(log);
        this.#send({ type: "done", call: command.call, value: undefined });
        break;
      case "defragment":
        this.#defragment(db, command.call);
        break;
      case "view":
        if (command.shouldCheckpoint && checkpointFully(db))
          Atomics.store(new Int32Array(command.barrier), BARRIER_CHECKPOINTED, 1);
        this.#waitForView(new Int32Array(command.barrier));
        break;
      case "close":
        if (db.inTransaction) db.exec("ROLLBACK");
        db.pragma("wal_checkpoint(TRUNCATE)");
        this.release();
        break;
      default:
        command satisfies never;
    }
  }

  #commit(db: Database.Database, batch: number): void {
    const { words } = this.#data.shared;
    const start = performance.now();
    if (db.inTransaction) db.exec("COMMIT");
    const seconds = (performance.now() - start) / 1000;
    this.#publishSizes(db);
    Atomics.store(words, SHARED_WORD.committed, batch);
    Atomics.notify(words, SHARED_WORD.committed);
    this.#send({ type: "committed", seconds });
    this.#logBytes += COMMIT_BYTES;
    if (this.#logBytes < CHECKPOINT_BYTES) return;
    // If a view blocks this checkpoint, the next one catches up.
    this.#logBytes = 0;
    db.pragma("wal_checkpoint(PASSIVE)");
  }

  #defragment(db: Database.Database, call: number): void {
    const { folder, shared } = this.#data;
    const copy = join(folder, `tmp-v3-${this.#generation + 1}.sqlite`);
    try {
      rmSync(copy, { force: true });
      createEmpty(copy);
      db.prepare("VACUUM INTO ?").run(copy);
    } catch (error) {
      rmSync(copy, { force: true });
      // The current file is intact, so only this request fails.
      this.#send({ type: "done", call, failure: toSqliteFailure(this.#path, error, "request") });
      return;
    }
    this.release();
    promoteToGeneration(copy, folder, this.#generation + 1);
    this.#generation += 1;
    this.#state = this.#open();
    Atomics.store(shared.words, SHARED_WORD.generation, this.#generation);
    removeGeneration(folder, this.#generation - 1);
    this.#send({ type: "done", call, value: undefined });
  }

  #waitForView(barrier: Int32Array): void {
    if (!markReady(barrier, this.#generation)) return;
    Atomics.notify(barrier, BARRIER_STATE);
    if (Atomics.wait(barrier, BARRIER_STATE, BARRIER.ready, BARRIER_WAIT_MS) === "timed-out")
      Atomics.compareExchange(barrier, BARRIER_STATE, BARRIER.ready, BARRIER.ended);
  }

  #open(): OpenFile {
    const db = openFile(this.#path, "write");
    configureWriter(db, this.#data.unsafeNoFsync);
    const target = new FileWriter(db);
    // The first transaction creates the log.
    db.exec("BEGIN IMMEDIATE; COMMIT");
    const log = openSync(`${this.#path}-wal`, "r");
    // SQLite would sync the log's directory entry only at its own first sync.
    syncPath(this.#data.folder);
    this.#publishSizes(db);
    return { db, target, log };
  }

  #publishSizes(db: Database.Database): void {
    const { numbers } = this.#data.shared;
    const pages = Number(db.pragma("page_count", { simple: true }));
    const free = Number(db.pragma("freelist_count", { simple: true }));
    numbers[SHARED_NUMBER.size] = pages * PAGE_BYTES;
    numbers[SHARED_NUMBER.sizeInUse] = (pages - free) * PAGE_BYTES;
  }

  #fail(error: unknown): SqliteFailure {
    const { words } = this.#data.shared;
    const failure = toSqliteFailure(this.#path, error);
    Atomics.store(words, SHARED_WORD.failed, 1);
    Atomics.notify(words, SHARED_WORD.committed);
    this.#send({ type: "failed", failure });
    return failure;
  }
}

/** Copies SQLite's whole log into the file. Returns false if an older reader prevents that. */
function checkpointFully(db: Database.Database): boolean {
  const usualWaitMs = Number(db.pragma("busy_timeout", { simple: true }));
  db.pragma(`busy_timeout = ${READERS_WAIT_MS}`);
  const isBlocked = db.pragma("wal_checkpoint(FULL)", { simple: true }) !== 0;
  db.pragma(`busy_timeout = ${usualWaitMs}`);
  return !isBlocked;
}
