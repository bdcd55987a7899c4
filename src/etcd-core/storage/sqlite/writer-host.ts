/**
 * Runs a backend's writer, at first on the main thread and later on a thread of its own. A thread costs 35 ms of CPU
 * time and 8 MB, which is far more than the few small commits at start-up.
 *
 * If the thread cannot start, for example for lack of file descriptors, the main thread does its work. No thread is
 * started once quorate's files have been upgraded.
 */
import type { Worker } from "node:worker_threads";
import { getErrorMessage } from "#lib/errors.ts";
import { isUpgraded, startThread } from "#lib/start-thread.ts";
import { BackendWriter } from "./backend-writer.ts";
import type { WriterCommand, WriterData, WriterMessage } from "./writer-protocol.ts";

/** The thread starts after this many transactions, which is long before SQLite's log needs a checkpoint. */
const INLINE_TRANSACTIONS_MAX = 100;
/** The thread also starts for a chunk above this size. A chunk up to this size is always a whole transaction. */
const INLINE_CHUNK_BYTES_MAX = 16 * 1024;

export class WriterHost {
  readonly #data: WriterData;
  readonly #onMessage: (message: WriterMessage) => void;
  /** Released when the thread is ready. */
  readonly #inline: BackendWriter;
  #worker: Worker | undefined;
  /** The commands sent to a thread that is not ready yet. */
  #unconfirmed: WriterCommand[] | undefined;
  #isInTransaction = false;
  #transactions = 0;

  /** @param onMessage Never called synchronously. @throws EnvironmentError if the file cannot be written. */
  constructor(data: WriterData, onMessage: (message: WriterMessage) => void) {
    this.#data = data;
    this.#onMessage = onMessage;
    this.#inline = new BackendWriter(data, (message) => queueMicrotask(() => onMessage(message)));
  }

  /** Passes a command to the writer, which takes ownership of a chunk's buffer. */
  send(command: WriterCommand): void {
    // Never replace a failed writer with a thread, which would carry on writing after the lost transaction.
    const mayStart =
      this.#worker === undefined && !this.#isInTransaction && this.#inline.failure === undefined;
    if (mayStart && !this.#staysInline(command) && !isUpgraded()) this.#startThread();
    this.#isInTransaction = command.type === "chunk";
    if (this.#worker === undefined) {
      this.#handleInline(command, "the system has no resources for it");
      return;
    }
    this.#unconfirmed?.push(command);
    const isTransferred = command.type === "chunk" && this.#unconfirmed === undefined;
    this.#worker.postMessage(command, isTransferred ? [command.bytes.buffer] : []);
  }

  #staysInline(command: WriterCommand): boolean {
    if (command.type !== "chunk") return command.type === "close";
    if (command.bytes.length > INLINE_CHUNK_BYTES_MAX) return false;
    this.#transactions += 1;
    return this.#transactions <= INLINE_TRANSACTIONS_MAX;
  }

  /**
   * Runs a command on the main thread. Views and defragmentation could block it for many seconds, so they fail instead.
   * After an upgrade, a retry would not get a thread either, so defragmentation runs anyway.
   */
  #handleInline(command: WriterCommand, reason: string): void {
    if (command.type === "view" || (command.type === "defragment" && !isUpgraded())) {
      const problem = `cannot start the database's thread: ${reason}`;
      const advice = "check the limits on files and threads, and try again";
      this.#inline.reject(command, this.#inline.failure ?? { code: "thread_failed", problem, advice });
    } else this.#inline.handle(command);
  }

  #startThread(): void {
    try {
      this.#worker = startThread(import.meta.url, "writer-thread", {
        workerData: this.#data,
        name: "v3-writer",
      });
    } catch {
      // The next transaction tries again.
      return;
    }
    this.#unconfirmed = [];
    this.#worker.once("message", () => {
      this.#unconfirmed = undefined;
      this.#inline.release();
    });
    this.#worker.on("message", this.#onMessage);
    this.#worker.on("error", (error) => {
      const commands = this.#unconfirmed;
      // A running writer throws only on our own bugs, which must stop the process.
      if (commands === undefined) throw error;
      this.#worker = undefined;
      this.#unconfirmed = undefined;
      for (const command of commands) this.#handleInline(command, getErrorMessage(error));
    });
  }
}
