/**
 * The thread that writes a backend's file: commits, checkpoints, syncs and defragmentation. These calls block, so they
 * run off the main thread.
 */
import { closeSync, fsyncSync, openSync, rmSync } from "node:fs";
import { flushCompileCache } from "node:module";
import { join } from "node:path";
import { parentPort, workerData } from "node:worker_threads";
import type Database from "better-sqlite3";
import { must } from "../../../lib/assert.ts";
import { syncPath } from "../../../lib/sync-directory.ts";
import { readBatch } from "./batch.ts";
import { generationPath, promote, removeGeneration } from "./generations.ts";
import { type SqliteFailure, toFailure } from "./sqlite-failure.ts";
import { configureWriter, createEmpty, openFile, PAGE_BYTES } from "./sqlite-file.ts";
import { FileWriter } from "./sqlite-writer.ts";
import {
  BARRIER,
  BARRIER_GENERATION,
  BARRIER_STATE,
  BARRIER_WAIT_MS,
  NUMBER,
  WORD,
  type WriterCommand,
  type WriterData,
  type WriterMessage,
} from "./writer-protocol.ts";

/**
 * The bytes of changes between checkpoints. The value is large enough that hot pages are rarely copied, and small
 * enough that a checkpoint is short.
 */
const CHECKPOINT_BYTES = 16 * 1024 * 1024;

const port = must(parentPort, () => "this file must run as a worker thread");
const { folder, generation: firstGeneration, shared, unsafeNoFsync } = workerData as WriterData;
const { words, numbers } = shared;
const send = (message: WriterMessage): void => port.postMessage(message);

class Writer {
  generation = firstGeneration;
  #db: Database.Database;
  #target: FileWriter;
  /** The file descriptor of SQLite's log. */
  #log: number;
  #logBytes = 0;

  constructor() {
    [this.#db, this.#target, this.#log] = this.#open();
    this.#publishSizes();
  }

  get path(): string {
    return generationPath(folder, this.generation);
  }

  chunk(bytes: Uint8Array): void {
    if (!this.#db.inTransaction) this.#db.exec("BEGIN IMMEDIATE");
    readBatch(bytes, this.#target);
    this.#logBytes += bytes.length;
  }

  commit(batch: number): void {
    const start = performance.now();
    if (this.#db.inTransaction) this.#db.exec("COMMIT");
    const seconds = (performance.now() - start) / 1000;
    this.#publishSizes();
    Atomics.store(words, WORD.committed, batch);
    Atomics.notify(words, WORD.committed);
    send({ type: "committed", seconds });
    if (this.#logBytes < CHECKPOINT_BYTES) return;
    // If a view blocks this checkpoint, the next one catches up.
    this.#logBytes = 0;
    this.#db.pragma("wal_checkpoint(PASSIVE)");
  }

  /** Syncing the log is enough, because checkpointed commits are already durable. */
  sync(): void {
    if (!unsafeNoFsync) fsyncSync(this.#log);
  }

  /** Writes a defragmented copy, which is not yet durable, and returns its path. */
  copy(): string {
    const temporary = join(folder, `tmp-v3-${this.generation + 1}.sqlite`);
    rmSync(temporary, { force: true });
    try {
      createEmpty(temporary);
      this.#db.prepare("VACUUM INTO ?").run(temporary);
      return temporary;
    } catch (error) {
      rmSync(temporary, { force: true });
      throw error;
    }
  }

  replaceWith(temporary: string): void {
    this.#close();
    promote(temporary, folder, this.generation + 1);
    this.generation += 1;
    [this.#db, this.#target, this.#log] = this.#open();
    this.#publishSizes();
    Atomics.store(words, WORD.generation, this.generation);
    removeGeneration(folder, this.generation - 1);
  }

  waitForView(barrier: Int32Array): void {
    barrier[BARRIER_GENERATION] = this.generation;
    if (
      Atomics.compareExchange(barrier, BARRIER_STATE, BARRIER.requested, BARRIER.ready) !== BARRIER.requested
    )
      return;
    Atomics.notify(barrier, BARRIER_STATE);
    if (Atomics.wait(barrier, BARRIER_STATE, BARRIER.ready, BARRIER_WAIT_MS) === "timed-out")
      Atomics.compareExchange(barrier, BARRIER_STATE, BARRIER.ready, BARRIER.ended);
  }

  close(): void {
    this.#db.pragma("wal_checkpoint(TRUNCATE)");
    this.#close();
  }

  #close(): void {
    closeSync(this.#log);
    this.#db.close();
  }

  #open(): [Database.Database, FileWriter, number] {
    const db = openFile(this.path, "write");
    configureWriter(db, unsafeNoFsync);
    const writer = new FileWriter(db);
    // The first transaction creates the log.
    db.exec("BEGIN IMMEDIATE; COMMIT");
    const log = openSync(`${this.path}-wal`, "r");
    // SQLite would sync the log's directory entry only at its own first sync.
    syncPath(folder);
    return [db, writer, log];
  }

  #publishSizes(): void {
    const pages = Number(this.#db.pragma("page_count", { simple: true }));
    const free = Number(this.#db.pragma("freelist_count", { simple: true }));
    numbers[NUMBER.size] = pages * PAGE_BYTES;
    numbers[NUMBER.sizeInUse] = (pages - free) * PAGE_BYTES;
  }
}

let writer: Writer | undefined;
let failure: SqliteFailure | undefined;

function fail(error: unknown): void {
  failure = toFailure(writer?.path ?? generationPath(folder, firstGeneration), error);
  Atomics.store(words, WORD.failed, 1);
  Atomics.notify(words, WORD.committed);
  send({ type: "failed", failure });
}

function execute(command: WriterCommand, to: Writer): void {
  switch (command.type) {
    case "chunk":
      to.chunk(command.bytes);
      break;
    case "commit":
      to.commit(command.batch);
      break;
    case "sync":
      to.sync();
      send({ type: "done", call: command.call, value: undefined });
      break;
    case "defragment": {
      let copy: string;
      try {
        copy = to.copy();
      } catch (error) {
        // The current file is intact, so only this request fails.
        send({ type: "done", call: command.call, failure: toFailure(to.path, error, "request") });
        break;
      }
      to.replaceWith(copy);
      send({ type: "done", call: command.call, value: undefined });
      break;
    }
    case "view":
      to.waitForView(new Int32Array(command.barrier));
      break;
    case "close":
      to.close();
      break;
    default:
      command satisfies never;
  }
}

/** Releases the caller of a command after the writer has failed. */
function refuse(command: WriterCommand, reason: SqliteFailure): void {
  if (command.type === "sync" || command.type === "defragment")
    send({ type: "done", call: command.call, failure: reason });
  if (command.type === "view") {
    const barrier = new Int32Array(command.barrier);
    Atomics.store(barrier, BARRIER_STATE, BARRIER.ended);
    Atomics.notify(barrier, BARRIER_STATE);
  }
}

port.on("message", (command: WriterCommand) => {
  if (failure !== undefined) refuse(command, failure);
  else if (writer !== undefined) {
    try {
      execute(command, writer);
    } catch (error) {
      fail(error);
      if (failure !== undefined) refuse(command, failure);
    }
  }
  if (command.type === "close") {
    send({ type: "closed" });
    port.close();
  }
});

try {
  writer = new Writer();
  send({ type: "ready" });
  // Otherwise the compile cache is written only if the thread exits normally.
  flushCompileCache();
} catch (error) {
  fail(error);
}
