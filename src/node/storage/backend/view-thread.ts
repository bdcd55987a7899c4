/** The thread of a view: sees the file as of one commit for as long as it lives, and reads all of it when asked. */
import { closeSync, openSync, rmSync, statfsSync, writeSync } from "node:fs";
import { dirname } from "node:path";
import { parentPort, workerData } from "node:worker_threads";
import type Database from "better-sqlite3";
import { must, unreachable } from "../../../lib/assert.ts";
import { EnvironmentError } from "../../../lib/errors.ts";
import { bboltFileOf } from "./bbolt-contents.ts";
import { generationPath } from "./generations.ts";
import { hashKvOf, hashOf } from "./hashes.ts";
import { type Failure, toFailure } from "./sqlite-failure.ts";
import { FileContents, openFile } from "./sqlite-file.ts";
import type { ViewAnswer, ViewData, ViewOrder, ViewQuestion } from "./view-protocol.ts";
import { GATE, GATE_GENERATION, GATE_STATE } from "./writer-protocol.ts";

/** A view that nobody asks anything for so long is closed: while it is open, SQLite's log grows. */
const IDLE_MS = 60_000;

/** Left free when a bbolt file is made: the member goes on writing. */
const FREE_BYTES_MIN = 64 * 1024 * 1024;

const port = must(parentPort, () => "this file is a thread, not a program");
const data = workerData as ViewData;
const gate = new Int32Array(data.gate);

/** Undefined where nobody wants it any more. */
function open(): FileView | undefined {
  // The writer comes to it when it has committed what was put before.
  Atomics.wait(gate, GATE_STATE, GATE.asked);
  if (Atomics.load(gate, GATE_STATE) !== GATE.ready) return undefined;
  try {
    const view = new FileView(generationPath(data.folder, gate[GATE_GENERATION] ?? 0));
    if (Atomics.compareExchange(gate, GATE_STATE, GATE.ready, GATE.begun) === GATE.ready) return view;
    view.close();
    return undefined;
  } finally {
    Atomics.compareExchange(gate, GATE_STATE, GATE.ready, GATE.ended);
    Atomics.notify(gate, GATE_STATE);
  }
}

class FileView {
  readonly path: string;
  readonly #db: Database.Database;
  readonly #contents: FileContents;

  constructor(path: string) {
    this.path = path;
    this.#db = openFile(path, "read");
    this.#contents = new FileContents(this.#db, path, refuseUnwanted);
    // Begins to see with its first read, and sees the same until it ends.
    this.#db.exec("BEGIN");
    this.#contents.get("meta", new Uint8Array(1));
  }

  answer(question: ViewQuestion): number {
    switch (question.type) {
      case "bbolt":
        return writeBbolt(this.#contents, question.path);
      case "hash":
        return hashOf(this.#contents);
      case "hashKv":
        return hashKvOf(this.#contents, question.revision, question.compactRevision, question.isCompaction);
      default:
        return unreachable(question);
    }
  }

  close(): void {
    this.#db.close();
  }
}

/** @returns its bytes. Not durable: it is to be read and removed. */
function writeBbolt(contents: FileContents, path: string): number {
  const { size, chunks } = bboltFileOf(contents);
  const { bavail, bsize } = statfsSync(dirname(path));
  if (bavail * bsize < size + FREE_BYTES_MIN) {
    throw new EnvironmentError(
      "disk_full",
      `there is no room in ${dirname(path)} for a snapshot of ${size} bytes: ${bavail * bsize} are free, of which ` +
        `${FREE_BYTES_MIN} are left to the member`,
    );
  }
  const file = openSync(path, "wx", 0o600);
  try {
    for (const chunk of chunks()) for (let at = 0; at < chunk.length; ) at += writeSync(file, chunk, at);
    return size;
  } catch (error) {
    rmSync(path, { force: true });
    throw error;
  } finally {
    closeSync(file);
  }
}

/** Whoever closed the view waits for nothing, and the disk has other things to do. */
function refuseUnwanted(): void {
  if (Atomics.load(gate, GATE_STATE) === GATE.ended) throw CLOSED;
}

const CLOSED = new EnvironmentError(
  "view_closed",
  "the view of the v3 database is closed, or was never opened",
);

/** Begins anew with each answer. */
let idle: NodeJS.Timeout = setTimeout(expire, IDLE_MS);
let view: FileView | undefined;
let failure: Failure | undefined;
try {
  view = open();
} catch (error) {
  failure = toFailure(generationPath(data.folder, gate[GATE_GENERATION] ?? 0), error);
}

/** What is not read from holds up SQLite's log no longer. */
function expire(): void {
  view?.close();
  view = undefined;
  failure = toFailure("", CLOSED);
}

function answer(call: number, question: ViewQuestion): ViewAnswer {
  if (view === undefined) return { call, value: 0, failure: failure ?? toFailure("", CLOSED) };
  try {
    return { call, value: view.answer(question), failure: undefined };
  } catch (error) {
    return { call, value: 0, failure: toFailure(view.path, error) };
  }
}

port.on("message", (order: ViewOrder) => {
  clearTimeout(idle);
  if (order.type === "ask") {
    port.postMessage(answer(order.call, order.question));
    idle = setTimeout(expire, IDLE_MS);
    return;
  }
  expire();
  port.close();
});
