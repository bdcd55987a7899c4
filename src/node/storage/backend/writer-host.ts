/**
 * Runs a backend's writer, at first on the main thread and then on its own. A thread costs 35 ms of CPU time and 8 MB,
 * which is far more than the few small commits of a start.
 */
import type { Worker } from "node:worker_threads";
import { threadStarter } from "../../../lib/start-thread.ts";
import { BackendWriter } from "./backend-writer.ts";
import { fromFailure } from "./sqlite-failure.ts";
import type { WriterCommand, WriterData, WriterMessage } from "./writer-protocol.ts";

const startThread = threadStarter(import.meta.url, "writer-thread");

/** The thread starts after this many transactions, which is long before SQLite's log needs a checkpoint. */
const INLINE_TRANSACTIONS_MAX = 100;
/** The thread also starts for a larger chunk. A smaller one is a whole transaction, which takes under a millisecond. */
const INLINE_CHUNK_BYTES_MAX = 16 * 1024;
/** A new member syncs once, for the snapshot that records the cluster's version. */
const INLINE_SYNCS_MAX = 1;

export class WriterHost {
  readonly #data: WriterData;
  readonly #onMessage: (message: WriterMessage) => void;
  #writer: BackendWriter | Worker;
  #transactions = 0;
  #syncs = 0;

  /** @param onMessage Never called synchronously. @throws EnvironmentError if the file cannot be written. */
  constructor(data: WriterData, onMessage: (message: WriterMessage) => void) {
    this.#data = data;
    this.#onMessage = onMessage;
    const writer = new BackendWriter(data, (message) => queueMicrotask(() => onMessage(message)));
    if (writer.failure !== undefined) throw fromFailure(writer.failure);
    this.#writer = writer;
  }

  /** A chunk's buffer belongs to the writer afterwards. */
  send(command: WriterCommand): void {
    if (this.#writer instanceof BackendWriter) {
      // A failed writer keeps refusing commands. A new one would write after the lost transaction.
      if (this.#writer.failure !== undefined || this.#staysInline(command)) {
        this.#writer.handle(command);
        return;
      }
      this.#writer.release();
      this.#writer = this.#startThread();
    }
    this.#writer.postMessage(command, command.type === "chunk" ? [command.bytes.buffer] : []);
  }

  #staysInline(command: WriterCommand): boolean {
    if (command.type === "chunk")
      return (
        command.bytes.length <= INLINE_CHUNK_BYTES_MAX && ++this.#transactions <= INLINE_TRANSACTIONS_MAX
      );
    if (command.type === "sync") return ++this.#syncs <= INLINE_SYNCS_MAX;
    return command.type === "commit" || command.type === "close";
  }

  #startThread(): Worker {
    const worker = startThread({ workerData: this.#data, name: "v3-writer" });
    worker.on("message", this.#onMessage);
    // The writer throws only on our own bugs, which must stop the process.
    worker.on("error", (error) => {
      throw error;
    });
    return worker;
  }
}
