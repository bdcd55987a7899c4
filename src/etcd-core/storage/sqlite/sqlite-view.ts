/**
 * The main thread's handle to a view of an SQLite backend. Each view reads on its own thread, unless the database is
 * very small or quorate's files have been upgraded (`isUpgraded`).
 */

import { join } from "node:path";
import { nanoid } from "nanoid";
import { EnvironmentError, getErrorMessage } from "#lib/errors.ts";
import { startThread } from "#lib/start-thread.ts";
import type { BackendView, BboltStream, SqliteStream } from "../backend.ts";
import { getGenerationPath } from "../generations.ts";
import { markStandalone } from "../transfer/file-header.ts";
import type { RawFile } from "../transfer/raw-file.ts";
import { type CopyProgress, GrowingFile } from "./growing-file.ts";
import { wrapSqliteError } from "./sqlite-failure.ts";
import { ThreadCalls } from "./thread-calls.ts";
import {
  type ViewCommand,
  type ViewData,
  type ViewMessage,
  ViewReader,
  type ViewRequest,
} from "./view-reader.ts";
import { BARRIER, BARRIER_CHECKPOINTED, BARRIER_GENERATION, BARRIER_STATE } from "./writer-protocol.ts";

/** The chunks of a file that is read in place are large, because each needs a round trip to the view's thread. */
const IN_PLACE_BYTES = 2 * 1024 * 1024;

export class SqliteView implements BackendView {
  readonly #folder: string;
  readonly #barrier: Int32Array;
  readonly #send: (command: ViewCommand) => void;
  readonly #calls = new ThreadCalls<number>();
  /** The listeners for the copies that are being written, by their paths. */
  readonly #copies = new Map<string, (progress: CopyProgress) => void>();
  readonly #onClose: () => void;
  readonly #rawFile: RawFile | undefined;
  #isClosed = false;
  #failure: EnvironmentError | undefined;

  /**
   * Starts the view's reader.
   * @param data The writer pauses at its barrier until the view has started its read transaction.
   * @param thread For "main", the barrier must already be ready or ended.
   * @param rawFile The backend's current file, if the backend has opened it. The view may end up reading a later
   * generation.
   */
  constructor(data: ViewData, thread: "own" | "main", rawFile: RawFile | undefined, onClose: () => void) {
    this.#folder = data.folder;
    this.#barrier = new Int32Array(data.barrier);
    this.#onClose = onClose;
    const receive = (message: ViewMessage): void => {
      if ("call" in message) this.#calls.settle(message);
      else this.#copies.get(message.path)?.(message);
    };
    if (thread === "main") {
      const reader = new ViewReader(data, receive);
      this.#send = (command) => reader.handle(command);
      return;
    }
    const worker = startThread(import.meta.url, "view-thread", { workerData: data, name: "v3-view" });
    this.#rawFile = rawFile?.retain();
    // oxlint-disable-next-line unicorn/require-post-message-target-origin -- a thread, not a window
    this.#send = (command) => worker.postMessage(command);
    worker.on("message", receive);
    // A view only reads, so the node can continue without it. Closing it releases the writer from the barrier.
    worker.on("error", (cause) => {
      this.#failure = new EnvironmentError(
        "view_failed",
        `cannot read the v3 database: ${getErrorMessage(cause)}`,
        {
          cause,
        },
      );
      this.close();
    });
  }

  streamBboltFile(onStart?: (stream: BboltStream) => void): Promise<BboltStream> {
    return this.#streamCopy("bbolt", onStart);
  }

  async streamSqliteFile(): Promise<SqliteStream> {
    // The reply also shows that the writer has filled in the barrier.
    const size = await this.#call({ type: "renew" });
    const file = this.#rawFile;
    const isInPlace =
      Atomics.load(this.#barrier, BARRIER_CHECKPOINTED) === 1 &&
      file?.path === getGenerationPath(this.#folder, Atomics.load(this.#barrier, BARRIER_GENERATION));
    const chunks = isInPlace ? this.#readInPlace(file, size) : (await this.#streamCopy("sqlite")).chunks;
    return { isInPlace, chunks: markStandalone(chunks) };
  }

  hash(): Promise<number> {
    return this.#call({ type: "hash" });
  }

  hashKv(revision: number, compactRevision: number, isCompaction = false): Promise<number> {
    return this.#call({ type: "hashKv", revision, compactRevision, isCompaction });
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    Atomics.store(this.#barrier, BARRIER_STATE, BARRIER.ended);
    Atomics.notify(this.#barrier, BARRIER_STATE);
    this.#send({ type: "close" });
    this.#calls.rejectAll(this.#failure ?? viewClosedError());
    this.#rawFile?.release();
    this.#onClose();
  }

  /** Writes a temporary file and streams that, so that a slow receiver does not block SQLite's checkpoints. */
  async #streamCopy(type: "bbolt" | "sqlite", onStart?: (stream: BboltStream) => void): Promise<BboltStream> {
    // Start-up removes leftover files with this prefix; see `write-file.ts`.
    const path = join(this.#folder, `tmp-${nanoid(8)}.snapshot`);
    const file = new GrowingFile(path);
    const chunks = file.read();
    this.#copies.set(path, (progress) => {
      const isFirst = progress.written === 0;
      // If the file cannot be opened, `chunks` and the last `advance` throw that error.
      file.advance(progress).catch(() => {});
      if (isFirst) onStart?.({ size: progress.size, chunks });
    });
    try {
      const size = await this.#call({ type, path }).finally(() => this.#copies.delete(path));
      await file.advance({ size, written: size });
      return { size, chunks };
    } catch (cause) {
      const error = wrapSqliteError(path, cause);
      await file.fail(error);
      throw error;
    }
  }

  async *#readInPlace(file: RawFile, size: number): AsyncGenerator<Uint8Array> {
    for (let position = 0; position < size; position += IN_PLACE_BYTES) {
      if (this.#isClosed) throw this.#failure ?? viewClosedError();
      const chunk = await file.read(position, Math.min(IN_PLACE_BYTES, size - position));
      // Only the view's read transaction keeps checkpoints from changing the file, so confirm that it was still open
      // after the read.
      await this.#call({ type: "renew" });
      yield chunk;
    }
  }

  #call(request: ViewRequest): Promise<number> {
    if (this.#isClosed) return Promise.reject(this.#failure ?? viewClosedError());
    return this.#calls.start((call) => this.#send({ ...request, call }));
  }
}

const viewClosedError = (): EnvironmentError =>
  new EnvironmentError("view_closed", "the view of the v3 database is closed");
