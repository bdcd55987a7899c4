/** A connection without a network: what is read and written is in the test's hands. */
import { Duplex } from "node:stream";
import { createLogger } from "../../../../src/lib/logger.ts";
import type { SlowClientBudget } from "../../../../src/lib/slow-client-budget.ts";
import { type CallHost, GrpcCall } from "../../../../src/wire/grpc/call.ts";
import { type ConnectionHost, Http2Connection } from "../../../../src/wire/grpc/connection.ts";
import { Deadlines } from "../../../../src/wire/grpc/deadlines.ts";
import { RefusedRequest } from "../../../../src/wire/grpc/refused-request.ts";
import { echoMethods } from "./echo.ts";
import { FrameLog, type Seen } from "./raw-client.ts";

type Ends = Duplex & { allowHalfOpen: boolean };

export class Pipe {
  readonly connection: Http2Connection;
  /** How it failed, if it did. */
  readonly failures: string[] = [];
  isClosed = false;
  /** Writes as the system would see them: those that are corked together are one. */
  writes = 0;
  readonly #end: Ends;
  readonly #log = new FrameLog();
  #isRead = true;
  #held: (() => void)[] = [];

  /** @param now What `performance.now()` is taken to be. */
  constructor(
    options: Partial<ConnectionHost> & { readonly budget?: SlowClientBudget } = {},
    now: number = performance.now(),
  ) {
    const take = (bytes: Uint8Array, done: () => void): void => {
      this.writes++;
      this.#log.read(bytes);
      if (this.#isRead) done();
      else this.#held.push(done);
    };
    this.#end = new Duplex({
      read() {},
      write: (chunk: Buffer, _encoding, done) => take(chunk, done),
      writev: (chunks, done) => take(Buffer.concat(chunks.map(({ chunk }) => chunk as Buffer)), done),
    });
    const host: ConnectionHost = {
      streamsMax: 100,
      headerListBytesMax: 65_536,
      keepalive: { minTimeMs: 0, intervalMs: 0, timeoutMs: 0 },
      open: { streams: 0, streamsMax: 1000 },
      placesOf: undefined,
      accept: (connection, id) => new RefusedRequest(connection, id, [":status", "404"]),
      closed: () => {
        this.isClosed = true;
      },
      failed: (_connection, error) => void this.failures.push(error.message),
      onBug(error) {
        throw error;
      },
      ...options,
    };
    options.budget?.open(this.#end as never);
    this.connection = new Http2Connection(this.#end as never, host, now);
  }

  get seen(): readonly Seen[] {
    return this.#log.seen;
  }

  get isPaused(): boolean {
    return this.#end.isPaused();
  }

  /** Bytes come, at once. */
  receive(...frames: readonly Uint8Array[]): void {
    this.#end.push(Buffer.concat(frames));
  }

  /** Nothing that is written leaves, until `read`. */
  stall(): void {
    this.#isRead = false;
  }

  read(): void {
    this.#isRead = true;
    const held = this.#held;
    this.#held = [];
    for (const done of held) done();
  }

  /** The other end is gone. */
  break(): void {
    this.#end.destroy();
  }

  /** All that is due in this turn of the loop is done. */
  async settled(): Promise<void> {
    await new Promise((resolve) => {
      setImmediate(resolve);
    });
    await new Promise((resolve) => {
      setImmediate(resolve);
    });
  }
}

const methods = [...echoMethods()].map(([path, method]) => [path, { method, metrics: undefined }] as const);
const calls: CallHost = {
  methods: new Map(methods),
  services: new Set(["test.Echo"]),
  receiveBytesMax: 100_000,
  encodings: ["identity", "gzip"],
  deadlines: new Deadlines(),
  logger: createLogger("error", (line) => {
    throw new Error(line);
  }),
};

/** Serves the echo methods, and 404 for everything that is not gRPC. */
export const accept: ConnectionHost["accept"] = (connection, id, head) =>
  head?.grpc === undefined
    ? new RefusedRequest(connection, id, [":status", "404"])
    : new GrpcCall(connection, id, head, head.grpc, calls);
