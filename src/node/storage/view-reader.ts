/** The reading side of a view. It holds a read transaction at one commit and scans the database on request. */

import { statfsSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import type Database from "better-sqlite3";
import { unreachable } from "#lib/assert.ts";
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
  /** From `createBarrier`. The writer stores in it the generation to open. */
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

const CLOSED = new EnvironmentError(
  "view_closed",
  "the view of the v3 database is closed, or was never opened",
);

export class ViewReader {
  readonly #barrier: Int32Array;
  readonly #send: (reply: ThreadReply<number>) => void;
  /** The open view, or the reason why there is none. */
  #state: FileView | SqliteFailure;
  #running = 0;
  /** Restarted after each response. */
  readonly #idle = setTimeout(() => this.#running === 0 && this.#close(), IDLE_MS).unref();

  /** Blocks until the writer has reached the barrier, which it does after it has committed all earlier writes. */
  constructor({ folder, barrier }: ViewData, send: (reply: ThreadReply<number>) => void) {
    this.#barrier = new Int32Array(barrier);
    this.#send = send;
    Atomics.wait(this.#barrier, BARRIER_STATE, BARRIER.requested);
    const path = generationPath(folder, this.#barrier[BARRIER_GENERATION] ?? 0);
    try {
      this.#state = this.#open(path) ?? toFailure("", CLOSED);
    } catch (error) {
      this.#state = toFailure(path, error);
    }
  }

  handle(command: ViewCommand): void {
    if (command.type === "close") this.#close();
    else void this.#execute(command.call, command).then(this.#send);
  }

  /** Returns undefined if the view was cancelled. */
  #open(path: string): FileView | undefined {
    const barrier = this.#barrier;
    if (Atomics.load(barrier, BARRIER_STATE) !== BARRIER.ready) return undefined;
    try {
      // The scan of a closed view is aborted, to save disk bandwidth.
      const view = new FileView(path, () => {
        if (Atomics.load(barrier, BARRIER_STATE) === BARRIER.ended) throw CLOSED;
      });
      if (Atomics.compareExchange(barrier, BARRIER_STATE, BARRIER.ready, BARRIER.begun) === BARRIER.ready)
        return view;
      view.close();
      return undefined;
    } finally {
      Atomics.compareExchange(barrier, BARRIER_STATE, BARRIER.ready, BARRIER.ended);
      Atomics.notify(barrier, BARRIER_STATE);
    }
  }

  async #execute(call: number, request: ViewRequest): Promise<ThreadReply<number>> {
    const view = this.#state;
    if (!(view instanceof FileView)) return { call, failure: view };
    this.#running += 1;
    try {
      return { call, value: await view.execute(request) };
    } catch (error) {
      return { call, failure: toFailure(view.path, error) };
    } finally {
      this.#running -= 1;
      this.#idle.refresh();
    }
  }

  /** Ends the read transaction, so that SQLite can truncate its log. */
  #close(): void {
    clearTimeout(this.#idle);
    if (this.#state instanceof FileView) this.#state.close();
    this.#state = toFailure("", CLOSED);
  }
}

class FileView {
  readonly path: string;
  readonly #db: Database.Database;
  readonly #contents: FileContents;

  constructor(path: string, beforeSlice: () => void) {
    this.path = path;
    this.#db = openFile(path, "read");
    this.#contents = new FileContents(this.#db, path, beforeSlice);
    // A read transaction takes its snapshot at its first read.
    this.#db.exec("BEGIN");
    this.#contents.get("meta", new Uint8Array(1));
  }

  execute(request: ViewRequest): number | Promise<number> {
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
async function writeBbolt(contents: FileContents, path: string): Promise<number> {
  const { size, chunks } = bboltFileOf(contents);
  const { bavail, bsize } = statfsSync(dirname(path));
  if (bavail * bsize < size + FREE_BYTES_MIN) {
    throw new EnvironmentError(
      "disk_full",
      `not enough space in ${dirname(path)} for a snapshot of ${size} bytes: ${bavail * bsize} are free, of which ${FREE_BYTES_MIN} are reserved ` +
        "for the member",
    );
  }
  try {
    await writeFile(path, chunks(), { flag: "wx", mode: 0o600 });
    return size;
  } catch (error) {
    await rm(path, { force: true });
    throw error;
  }
}
