/** A connection without a network, whose input and output the test controls. */

import { Duplex } from "node:stream";
import { GrpcCall } from "#etcd-api/server/call.ts";
import { CallDeadlines, type CallHost } from "#etcd-api/server/call-host.ts";
import { type ConnectionHost, Http2Connection } from "#etcd-api/server/http2/connection.ts";
import { RejectedRequest } from "#etcd-api/server/server.ts";
import type { MemoryBudget } from "#lib/limits/memory-budget.ts";
import { createLogger } from "#lib/log/logger.ts";
import { createEchoMethods } from "./echo.ts";
import { FrameLog, type ReceivedFrame } from "./raw-client.ts";

type Ends = Duplex & { allowHalfOpen: boolean };

export class Pipe {
  readonly connection: Http2Connection;
  readonly failures: string[] = [];
  isClosed = false;
  /** The number of writes as the kernel would see them. Corked writes count as one. */
  writes = 0;
  readonly #end: Ends;
  readonly #log = new FrameLog();
  #isRead = true;
  #held: (() => void)[] = [];

  /** @param now The assumed value of `performance.now()`. */
  constructor(
    options: Partial<ConnectionHost> & { readonly budget?: MemoryBudget } = {},
    now = performance.now(),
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
      getSlots: undefined,
      accept: (connection, id) => new RejectedRequest(connection, id, [":status", "404"]),
      onClose: () => {
        this.isClosed = true;
      },
      onError: (_connection, error) => void this.failures.push(error.message),
      onBug(error) {
        throw error;
      },
      ...options,
    };
    options.budget?.open(this.#end as never);
    this.connection = new Http2Connection(this.#end as never, host, now);
  }

  get seen(): readonly ReceivedFrame[] {
    return this.#log.seen;
  }

  get isPaused(): boolean {
    return this.#end.isPaused();
  }

  /** Delivers the frames in one chunk. */
  receive(...frames: readonly Uint8Array[]): void {
    this.#end.push(Buffer.concat(frames));
  }

  /** Holds back all output until `read`. */
  stall(): void {
    this.#isRead = false;
  }

  read(): void {
    this.#isRead = true;
    const held = this.#held;
    this.#held = [];
    for (const done of held) done();
  }

  /** Simulates the loss of the client. */
  break(): void {
    this.#end.destroy();
  }

  /** Waits for the end of this event loop turn. */
  async settle(): Promise<void> {
    await new Promise((resolve) => {
      setImmediate(resolve);
    });
    await new Promise((resolve) => {
      setImmediate(resolve);
    });
  }
}

const methods = [...createEchoMethods()].map(
  ([path, method]) => [path, { method, metrics: undefined }] as const,
);
const calls: CallHost = {
  methods: new Map(methods),
  services: new Set(["test.Echo"]),
  receiveBytesMax: 100_000,
  encodings: ["identity", "gzip"],
  deadlines: new CallDeadlines(),
  logger: createLogger("error", (line) => {
    throw new Error(line);
  }),
};

/** Serves the echo methods, and 404 for everything that is not gRPC. */
export const accept: ConnectionHost["accept"] = (connection, id, head) =>
  head?.grpc === undefined
    ? new RejectedRequest(connection, id, [":status", "404"])
    : new GrpcCall(connection, id, head, head.grpc, calls);
