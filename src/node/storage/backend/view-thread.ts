/** The thread of a view. It holds a read transaction at one commit and scans the database on request. */

import { closeSync, openSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { parentPort, workerData } from "node:worker_threads";
import type Database from "better-sqlite3";
import { must, unreachable } from "#lib/assert.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { bboltFileOf } from "./bbolt-contents.ts";
import { generationPath } from "./generations.ts";
import { hashKvOf, hashOf } from "./hashes.ts";
import { type SqliteFailure, toFailure } from "./sqlite-failure.ts";
import { FileContents, openFile } from "./sqlite-file.ts";
import type { ThreadReply } from "./thread-calls.ts";
import { BARRIER, BARRIER_GENERATION, BARRIER_STATE } from "./writer-protocol.ts";

export interface ViewData {
  readonly folder: string;
  readonly barrier: SharedArrayBuffer;
}

/** The reply is the size of the written bbolt file, or a hash. */
export type ViewRequest =
  | { readonly type: "bbolt"; readonly path: string }
  | { readonly type: "hash" }
  | {
      readonly type: "hashKv";
      readonly revision: number;
      readonly compactRevision: number;
      readonly isCompaction: boolean;
    };

export type ViewCommand = (ViewRequest & { readonly call: number }) | { readonly type: "close" };

/** An idle view closes after this time, because SQLite's log grows while a view is open. */
const IDLE_MS = 60_000;

/** A bbolt file must leave this much disk space for the member's own writes. */
const FREE_BYTES_MIN = 64 * 1024 * 1024;

const port = must(parentPort, () => "this file must run as a worker thread");
const data = workerData as ViewData;
const barrier = new Int32Array(data.barrier);

/** Returns undefined if the view was cancelled. */
function open(): FileView | undefined {
  // The writer reaches the barrier after it has committed all earlier writes.
  Atomics.wait(barrier, BARRIER_STATE, BARRIER.requested);
  if (Atomics.load(barrier, BARRIER_STATE) !== BARRIER.ready) return undefined;
  try {
    const view = new FileView(generationPath(data.folder, barrier[BARRIER_GENERATION] ?? 0));
    if (Atomics.compareExchange(barrier, BARRIER_STATE, BARRIER.ready, BARRIER.begun) === BARRIER.ready)
      return view;
    view.close();
    return undefined;
  } finally {
    Atomics.compareExchange(barrier, BARRIER_STATE, BARRIER.ready, BARRIER.ended);
    Atomics.notify(barrier, BARRIER_STATE);
  }
}

class FileView {
  readonly path: string;
  readonly #db: Database.Database;
  readonly #contents: FileContents;

  constructor(path: string) {
    this.path = path;
    this.#db = openFile(path, "read");
    this.#contents = new FileContents(this.#db, path, throwIfClosed);
    // A read transaction takes its snapshot at its first read.
    this.#db.exec("BEGIN");
    this.#contents.get("meta", new Uint8Array(1));
  }

  execute(request: ViewRequest): number {
    switch (request.type) {
      case "bbolt":
        return writeBbolt(this.#contents, request.path);
      case "hash":
        return hashOf(this.#contents);
      case "hashKv":
        return hashKvOf(this.#contents, request.revision, request.compactRevision, request.isCompaction);
      default:
        return unreachable(request);
    }
  }

  close(): void {
    this.#db.close();
  }
}

/** Returns the file size. The file is temporary, so it is not synced. */
function writeBbolt(contents: FileContents, path: string): number {
  const { size, chunks } = bboltFileOf(contents);
  const { bavail, bsize } = statfsSync(dirname(path));
  if (bavail * bsize < size + FREE_BYTES_MIN) {
    throw new EnvironmentError(
      "disk_full",
      `not enough space in ${dirname(path)} for a snapshot of ${size} bytes: ${bavail * bsize} are free, of which ${FREE_BYTES_MIN} are reserved ` +
        "for the member",
    );
  }
  const file = openSync(path, "wx", 0o600);
  try {
    for (const chunk of chunks()) writeFileSync(file, chunk);
    return size;
  } catch (error) {
    rmSync(path, { force: true });
    throw error;
  } finally {
    closeSync(file);
  }
}

/** Aborts the scan of a closed view, to save disk bandwidth. */
function throwIfClosed(): void {
  if (Atomics.load(barrier, BARRIER_STATE) === BARRIER.ended) throw CLOSED;
}

const CLOSED = new EnvironmentError(
  "view_closed",
  "the view of the v3 database is closed, or was never opened",
);

/** Restarted after each response. */
let idle: NodeJS.Timeout = setTimeout(expire, IDLE_MS);
let view: FileView | undefined;
let failure: SqliteFailure | undefined;
try {
  view = open();
} catch (error) {
  failure = toFailure(generationPath(data.folder, barrier[BARRIER_GENERATION] ?? 0), error);
}

/** Ends the read transaction, so that SQLite can truncate its log. */
function expire(): void {
  view?.close();
  view = undefined;
  failure = toFailure("", CLOSED);
}

function execute(call: number, request: ViewRequest): ThreadReply<number> {
  if (view === undefined) return { call, failure: failure ?? toFailure("", CLOSED) };
  try {
    return { call, value: view.execute(request) };
  } catch (error) {
    return { call, failure: toFailure(view.path, error) };
  }
}

port.on("message", (command: ViewCommand) => {
  clearTimeout(idle);
  if (command.type !== "close") {
    port.postMessage(execute(command.call, command));
    idle = setTimeout(expire, IDLE_MS);
    return;
  }
  expire();
  port.close();
});
