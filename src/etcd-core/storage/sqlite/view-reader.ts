/** The reading side of a view. It holds a read transaction at one commit and scans the database on request. */

import { closeSync, fdatasyncSync, openSync, statSync, writeFileSync } from "node:fs";
import { open, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { setImmediate } from "node:timers/promises";
import type Database from "better-sqlite3";
import { unreachable } from "#lib/assert.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { measureDisk } from "#lib/files/measure-disk.ts";
import { Pacer } from "#lib/limits/pacer.ts";
import { buildBboltFile } from "../bbolt-contents.ts";
import { getGenerationPath } from "../generations.ts";
import { computeBackendHash, computeKvHash } from "../hashes.ts";
import type { CopyProgress } from "./growing-file.ts";
import { type SqliteFailure, toSqliteFailure } from "./sqlite-failure.ts";
import { FileContents, openFile, PAGE_BYTES } from "./sqlite-file.ts";
import type { ThreadReply } from "./thread-calls.ts";
import { BARRIER, BARRIER_GENERATION, BARRIER_STATE } from "./writer-protocol.ts";

export interface ViewData {
  readonly folder: string;
  /** From `createBarrier`. The writer stores in it the generation to open. */
  readonly barrier: SharedArrayBuffer;
}

/** The reply is the size of a file, or a hash. */
export type ViewRequest =
  /** Writes a copy in this format. */
  | { readonly type: "bbolt" | "sqlite"; readonly path: string }
  /** Keeps the view open for a transfer of the backend's own file, unless that costs too much disk space. */
  | { readonly type: "renew" }
  | { readonly type: "hash" }
  | {
      readonly type: "hashKv";
      readonly revision: number;
      readonly compactRevision: number;
      readonly isCompaction: boolean;
    };

export type ViewCommand = (ViewRequest & { readonly call: number }) | { readonly type: "close" };

/** The progress of a bbolt file is reported once the file exists, and after each chunk. */
export type ViewMessage = ThreadReply<number> | (CopyProgress & { readonly path: string });

type Send = (message: ViewMessage) => void;

/** An idle view closes after this time, because SQLite's log grows while a view is open. */
const IDLE_MS = 60_000;

/** During a transfer, SQLite's log may grow by this much, or by the size of the database if that is larger. */
const LOG_GROWTH_BYTES_MAX = 256 * 1024 * 1024;
/** How often a transfer checks its use of the disk while it waits for the receiver. */
const DISK_CHECK_MS = 250;
/** A copy of the SQLite file is synced, and can be cancelled, after this many pages. */
const COPY_PAGES = 4096;

/** A snapshot must leave this much disk space for the member's own writes. */
const FREE_BYTES_MIN = 64 * 1024 * 1024;

/**
 * A compaction's hash runs at full speed for this long, and is then paced. Otherwise it would take half of a shared
 * core away from the requests.
 */
const FULL_SPEED_MS = 500;

const CLOSED = new EnvironmentError(
  "view_closed",
  "the view of the v3 database is closed, or was never opened",
);

export class ViewReader {
  readonly #barrier: Int32Array;
  readonly #send: Send;
  /** The open view, or the reason why there is none. */
  #state: FileView | SqliteFailure;
  #running = 0;
  /** Called between the slices of a paced scan. */
  #pause: (() => void) | undefined;
  /** Restarted after each response. */
  readonly #idle = setTimeout(() => this.#running === 0 && this.#close(), IDLE_MS).unref();
  /** Starts with the first transfer of the SQLite file. */
  #diskCheck: NodeJS.Timeout | undefined;

  /** Blocks until the writer has reached the barrier, which it does after it has committed all earlier writes. */
  constructor({ folder, barrier }: ViewData, send: Send) {
    this.#barrier = new Int32Array(barrier);
    this.#send = send;
    Atomics.wait(this.#barrier, BARRIER_STATE, BARRIER.requested);
    const path = getGenerationPath(folder, this.#barrier[BARRIER_GENERATION] ?? 0);
    try {
      this.#state = this.#open(path) ?? toSqliteFailure("", CLOSED);
    } catch (error) {
      this.#state = toSqliteFailure(path, error);
    }
  }

  handle(command: ViewCommand): void {
    if (command.type === "close") this.#close();
    else void this.#execute(command.call, command).then(this.#send);
  }

  /** Starts the read transaction and lets the writer continue. Returns undefined if the view was cancelled. */
  #open(path: string): FileView | undefined {
    const barrier = this.#barrier;
    if (Atomics.load(barrier, BARRIER_STATE) !== BARRIER.ready) return undefined;
    try {
      // The scan of a closed view is aborted, to save disk bandwidth.
      const view = new FileView(path, () => {
        this.#pause?.();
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
    if (request.type === "renew")
      this.#diskCheck ??= setInterval(() => this.#checkDisk(view), DISK_CHECK_MS).unref();
    this.#running += 1;
    const isPaced = request.type === "hashKv" && request.isCompaction;
    this.#pause = isPaced ? startPacing(this.#barrier) : undefined;
    try {
      return { call, value: await view.execute(request, this.#send) };
    } catch (error) {
      return { call, failure: toSqliteFailure(view.path, error) };
    } finally {
      this.#running -= 1;
      this.#idle.refresh();
    }
  }

  /**
   * Closes the view if it costs too much disk space. This runs on a timer, because a stalled receiver requests no
   * chunks while SQLite's log keeps growing.
   */
  #checkDisk(view: FileView): void {
    // A running copy still needs the view, and does not wait for a receiver.
    if (this.#running > 0) return;
    try {
      view.checkDiskUse();
    } catch (error) {
      this.#close(toSqliteFailure(view.path, error));
    }
  }

  /** Ends the read transaction, so that SQLite can truncate its log. */
  #close(reason = toSqliteFailure("", CLOSED)): void {
    clearTimeout(this.#idle);
    clearInterval(this.#diskCheck);
    if (this.#state instanceof FileView) this.#state.close();
    this.#state = reason;
  }
}

/**
 * Returns a function to call after each step, which blocks this thread for as long as the pacer says. Closing the view
 * ends the pause.
 */
function startPacing(barrier: Int32Array): () => void {
  const pacer = new Pacer();
  let before = readClocks();
  const pacedFromMs = before.wallMs + FULL_SPEED_MS;
  return () => {
    const { wallMs, cpuMs } = readClocks();
    const pauseMs = wallMs < pacedFromMs ? 0 : pacer.recordStep(wallMs - before.wallMs, cpuMs - before.cpuMs);
    if (pauseMs > 0) Atomics.wait(barrier, BARRIER_STATE, BARRIER.begun, pauseMs);
    // Any time spent waiting for a core after the pause counts towards the next step.
    before = { wallMs: wallMs + pauseMs, cpuMs };
  };
}

function readClocks(): { readonly wallMs: number; readonly cpuMs: number } {
  const { user, system } = process.threadCpuUsage();
  return { wallMs: performance.now(), cpuMs: (user + system) / 1000 };
}

class FileView {
  readonly path: string;
  readonly #db: Database.Database;
  readonly #contents: FileContents;
  readonly #beforeSlice: () => void;
  readonly #bytes: number;
  readonly #logBytesAtStart: number;

  constructor(path: string, beforeSlice: () => void) {
    this.path = path;
    this.#db = openFile(path, "read");
    this.#contents = new FileContents(this.#db, path, beforeSlice);
    // A read transaction takes its snapshot at its first read.
    this.#db.exec("BEGIN");
    this.#contents.get("meta", new Uint8Array(1));
    this.#beforeSlice = beforeSlice;
    this.#bytes = Number(this.#db.pragma("page_count", { simple: true })) * PAGE_BYTES;
    this.#logBytesAtStart = this.#measureLog();
  }

  execute(request: ViewRequest, send: Send): number | Promise<number> {
    switch (request.type) {
      case "bbolt":
        return writeBbolt(this.#contents, request.path, send);
      case "sqlite":
        return this.#writeSqlite(request.path);
      case "renew":
        this.checkDiskUse();
        return this.#bytes;
      case "hash":
        return computeBackendHash(this.#contents);
      case "hashKv":
        return computeKvHash(this.#contents, request.revision, request.compactRevision, request.isCompaction);
      default:
        return unreachable(request);
    }
  }

  /**
   * Throws if the disk is nearly full, or if the view has let SQLite's log grow too much.
   * @throws EnvironmentError disk_full, view_too_old
   */
  checkDiskUse(): void {
    checkFreeSpace(dirname(this.path), 0);
    const growth = this.#measureLog() - this.#logBytesAtStart;
    if (growth <= Math.max(LOG_GROWTH_BYTES_MAX, this.#bytes)) return;
    throw new EnvironmentError(
      "view_too_old",
      `the log of ${this.path} has grown by ${growth} bytes during the transfer`,
    );
  }

  close(): void {
    this.#db.close();
  }

  async #writeSqlite(path: string): Promise<number> {
    // Closing the view ends the backup with a TypeError, which `beforeSlice` replaces.
    await writeTemporary(path, this.#bytes, () => copyDatabase(this.#db, path).finally(this.#beforeSlice));
    return this.#bytes;
  }

  /** Returns the size of SQLite's log. The log is missing once a defragmentation has replaced the file. */
  #measureLog(): number {
    return statSync(`${this.path}-wal`, { throwIfNoEntry: false })?.size ?? 0;
  }
}

/** Writes a bbolt file and returns its size. The file is temporary, so it is not synced. */
async function writeBbolt(contents: FileContents, path: string, send: Send): Promise<number> {
  const { size, chunks } = buildBboltFile(contents);
  await writeTemporary(path, size, async () => {
    await using file = await open(path, "wx", 0o600);
    let written = 0;
    send({ path, size, written });
    for (const chunk of chunks()) {
      // A round trip to Node's thread pool would take longer than the write.
      writeFileSync(file.fd, chunk);
      written += chunk.length;
      send({ path, size, written });
      // Free the chunk, so that its memory is used again long before a garbage collection.
      (chunk.buffer as ArrayBuffer).transfer(0);
      // This may be the main thread.
      await setImmediate();
    }
  });
  return size;
}

/**
 * Copies the database with SQLite's backup API, and syncs the copy in steps. SQLite would only sync at the end, which
 * could stall the Raft log on the same disk.
 */
async function copyDatabase(db: Database.Database, path: string): Promise<void> {
  const descriptor = openSync(path, "wx", 0o600);
  const progress = (): number => {
    fdatasyncSync(descriptor);
    return COPY_PAGES;
  };
  try {
    await db.backup(path, { progress });
  } finally {
    closeSync(descriptor);
  }
}

async function writeTemporary(path: string, size: number, write: () => Promise<unknown>): Promise<void> {
  checkFreeSpace(dirname(path), size);
  try {
    await write();
  } catch (error) {
    await rm(path, { force: true });
    throw error;
  }
}

function checkFreeSpace(folder: string, size: number): void {
  const freeBytes = measureDisk(folder)?.freeBytes ?? Number.POSITIVE_INFINITY;
  if (freeBytes >= size + FREE_BYTES_MIN) return;
  const snapshot = size === 0 ? "sending a snapshot" : `a snapshot of ${size} bytes`;
  throw new EnvironmentError(
    "disk_full",
    `not enough space in ${folder} for ${snapshot}: ${freeBytes} are free, of which ${FREE_BYTES_MIN} are reserved ` +
      "for the member",
  );
}
