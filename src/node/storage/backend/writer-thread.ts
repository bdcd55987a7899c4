/**
 * The thread that writes a backend's file: batches, commits, moving SQLite's log into the file, syncs, defragmentations.
 * All of it blocks, and nobody waits for it but those who asked for durability.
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
import { type Failure, toFailure } from "./sqlite-failure.ts";
import { configureWriter, createEmpty, openFile, PAGE_BYTES } from "./sqlite-file.ts";
import { FileWriter } from "./sqlite-writer.ts";
import {
  GATE,
  GATE_GENERATION,
  GATE_STATE,
  GATE_WAIT_MS,
  NUMBER,
  sharedState,
  WORD,
  type WriterData,
  type WriterMessage,
  type WriterOrder,
} from "./writer-protocol.ts";

/**
 * Bytes of changes after which SQLite's log is moved into the file, so that it begins anew: long enough that pages which
 * change with every commit are moved seldom, short enough that it takes a moment.
 */
const LOG_BYTES = 16 * 1024 * 1024;

const port = must(parentPort, () => "this file is a thread, not a program");
const { folder, generation: firstGeneration, shared, unsafeNoFsync } = workerData as WriterData;
const { words, numbers } = sharedState(shared);
const say = (message: WriterMessage): void => port.postMessage(message);

class Writer {
  generation = firstGeneration;
  #db: Database.Database;
  #target: FileWriter;
  /** Of SQLite's log. */
  #log: number;
  #inTransaction = false;
  #logBytes = 0;

  constructor() {
    [this.#db, this.#target, this.#log] = this.#open();
    this.#tellSizes();
  }

  get path(): string {
    return generationPath(folder, this.generation);
  }

  piece(bytes: Uint8Array): void {
    this.#begin();
    readBatch(bytes, this.#target);
    this.#logBytes += bytes.length;
  }

  commit(batch: number): void {
    const start = performance.now();
    if (this.#inTransaction) this.#db.exec("COMMIT");
    this.#inTransaction = false;
    const seconds = (performance.now() - start) / 1000;
    this.#tellSizes();
    Atomics.store(words, WORD.committed, batch);
    Atomics.notify(words, WORD.committed);
    say({ type: "committed", seconds });
    if (this.#logBytes < LOG_BYTES) return;
    // One that a view holds up gets on with it next time.
    this.#logBytes = 0;
    this.#db.pragma("wal_checkpoint(PASSIVE)");
  }

  /** All commits are in the log or, durably, in the file. */
  sync(): void {
    if (!unsafeNoFsync) fsyncSync(this.#log);
  }

  /** The path of a copy without holes, which is not durable. */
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

  /** Goes on with `temporary` in place of the file. */
  replaceBy(temporary: string): void {
    this.#close();
    promote(temporary, folder, this.generation + 1);
    this.generation += 1;
    [this.#db, this.#target, this.#log] = this.#open();
    this.#tellSizes();
    Atomics.store(words, WORD.generation, this.generation);
    removeGeneration(folder, this.generation - 1);
  }

  waitForView(gate: Int32Array): void {
    gate[GATE_GENERATION] = this.generation;
    if (Atomics.compareExchange(gate, GATE_STATE, GATE.asked, GATE.ready) !== GATE.asked) return;
    Atomics.notify(gate, GATE_STATE);
    if (Atomics.wait(gate, GATE_STATE, GATE.ready, GATE_WAIT_MS) === "timed-out")
      Atomics.compareExchange(gate, GATE_STATE, GATE.ready, GATE.ended);
  }

  close(): void {
    this.#db.pragma("wal_checkpoint(TRUNCATE)");
    this.#close();
  }

  #begin(): void {
    if (this.#inTransaction) return;
    this.#db.exec("BEGIN IMMEDIATE");
    this.#inTransaction = true;
  }

  #close(): void {
    closeSync(this.#log);
    this.#db.close();
  }

  #open(): [Database.Database, FileWriter, number] {
    const db = openFile(this.path, "write");
    configureWriter(db, unsafeNoFsync);
    const writer = new FileWriter(db);
    // The first transaction makes the log.
    db.exec("BEGIN IMMEDIATE; COMMIT");
    const log = openSync(`${this.path}-wal`, "r");
    // The log's name: SQLite makes it durable with the first sync of its own only.
    syncPath(folder);
    return [db, writer, log];
  }

  #tellSizes(): void {
    const pages = Number(this.#db.pragma("page_count", { simple: true }));
    const free = Number(this.#db.pragma("freelist_count", { simple: true }));
    numbers[NUMBER.size] = pages * PAGE_BYTES;
    numbers[NUMBER.sizeInUse] = (pages - free) * PAGE_BYTES;
  }
}

let writer: Writer | undefined;
let failure: Failure | undefined;

function fail(error: unknown): void {
  failure = toFailure(writer?.path ?? generationPath(folder, firstGeneration), error);
  Atomics.store(words, WORD.failed, 1);
  Atomics.notify(words, WORD.committed);
  say({ type: "failed", failure });
}

function carryOut(order: WriterOrder, to: Writer): void {
  switch (order.type) {
    case "piece":
      to.piece(order.bytes);
      break;
    case "commit":
      to.commit(order.batch);
      break;
    case "sync":
      to.sync();
      say({ type: "done", call: order.call, failure: undefined });
      break;
    case "defragment": {
      let copy: string;
      try {
        copy = to.copy();
      } catch (error) {
        // Nothing has changed.
        say({ type: "done", call: order.call, failure: toFailure(to.path, error, "request") });
        break;
      }
      to.replaceBy(copy);
      say({ type: "done", call: order.call, failure: undefined });
      break;
    }
    case "view":
      to.waitForView(new Int32Array(order.gate));
      break;
    case "close":
      to.close();
      break;
    default:
      order satisfies never;
  }
}

/** What waits for an answer gets one, also after a failure. */
function refuse(order: WriterOrder, why: Failure): void {
  if (order.type === "sync" || order.type === "defragment")
    say({ type: "done", call: order.call, failure: why });
  if (order.type === "view") {
    const gate = new Int32Array(order.gate);
    Atomics.store(gate, GATE_STATE, GATE.ended);
    Atomics.notify(gate, GATE_STATE);
  }
}

port.on("message", (order: WriterOrder) => {
  if (failure !== undefined) refuse(order, failure);
  else if (writer !== undefined) {
    try {
      carryOut(order, writer);
    } catch (error) {
      fail(error);
      if (failure !== undefined) refuse(order, failure);
    }
  }
  if (order.type === "close") {
    say({ type: "closed" });
    port.close();
  }
});

try {
  writer = new Writer();
  say({ type: "ready" });
  // Else only a thread that ends by itself leaves what it has compiled to the next.
  flushCompileCache();
} catch (error) {
  fail(error);
}
