/** Who leads an election, told at once and whenever it changes. Source: etcd `client/v3/concurrency/election.go` (observe). */

import { latin1Of } from "../../../lib/latin1.ts";
import type { ServerStream } from "../../../wire/grpc/service.ts";
import type { LeaderResponse } from "../../../wire/proto/gen/election.ts";
import type { KeyValue } from "../../../wire/proto/gen/kv.ts";
import { RpcError } from "../../../wire/proto/rpc-error.ts";
import { needsLeader } from "./call-checks.ts";
import type { Headers } from "./headers.ts";
import { endOf, firstCreated, isPut, type OwnClient, plain } from "./in-process-client.ts";
import type { OpenStream, OpenStreams } from "./open-streams.ts";
import type { EventPull } from "./watch-iterator.ts";

export class Observation implements OpenStream {
  readonly #prefix: string;
  readonly #stream: ServerStream<never, LeaderResponse>;
  readonly #client: OwnClient;
  readonly #headers: Headers;
  readonly #streams: OpenStreams;
  #drained: (() => void) | undefined = undefined;
  #pull: EventPull | undefined = undefined;
  #isOver = false;

  constructor(
    prefix: string,
    stream: ServerStream<never, LeaderResponse>,
    client: OwnClient,
    headers: Headers,
    streams: OpenStreams,
  ) {
    this.#prefix = prefix;
    this.#stream = stream;
    this.#client = client;
    this.#headers = headers;
    this.#streams = streams;
  }

  /** Resolves when it is over. */
  async run(): Promise<void> {
    const { call } = this.#stream;
    this.#streams.add(this, needsLeader(call));
    this.#stream.onDrain(() => this.#wake());
    call.onCancel((reason) => this.fail(reason));
    try {
      while (!this.#isOver) await this.#follow();
    } catch (error) {
      // Whatever ends it, etcd says no more than that it has ended.
      if (!(error instanceof RpcError)) throw error;
    } finally {
      this.#streams.delete(this);
    }
    this.#stream.end();
  }

  fail(error: RpcError): void {
    this.#isOver = true;
    this.#stream.fail(error);
    this.#wake();
    // The call itself may go on: nobody else tells what waits for events.
    this.#pull?.fail(error);
  }

  /** From one leader to its end. */
  async #follow(): Promise<void> {
    const { header, found } = await this.#client.first(firstCreated(this.#prefix), this.#stream.call);
    if (this.#isOver) return;
    const leader = found ?? (await this.#firstPut(header.revision + 1));
    const from = found === undefined ? leader.modRevision : header.revision;
    await this.#tell(from, leader);
    const key = latin1Of(leader.key);
    const options = { key, rangeEnd: "", startRevision: from + 1, noPut: false };
    const pull = this.#watch(options);
    try {
      while (!this.#isOver) {
        const { revision, events } = await pull.next();
        for (const event of events) {
          if (!isPut(event) || event.kv === undefined) return;
          await this.#tell(revision, plain(event.kv));
        }
      }
    } finally {
      pull.close();
    }
  }

  async #firstPut(startRevision: number): Promise<KeyValue> {
    const range = { key: this.#prefix, rangeEnd: endOf(this.#prefix), startRevision, noPut: false };
    const pull = this.#watch(range);
    try {
      for (;;) {
        const put = (await pull.next()).events.find(isPut);
        if (put?.kv !== undefined) return plain(put.kv);
      }
    } finally {
      pull.close();
    }
  }

  /** To be closed. */
  #watch(range: Parameters<OwnClient["watch"]>[0]): EventPull {
    this.#pull = this.#client.watch(range, this.#stream.call);
    return this.#pull;
  }

  /** Resolves when the client has room for more. */
  async #tell(revision: number, kv: KeyValue): Promise<void> {
    if (this.#isOver || this.#stream.write({ header: this.#headers.at(revision), kv })) return;
    await new Promise<void>((resolve) => {
      this.#drained = resolve;
    });
  }

  #wake(): void {
    this.#drained?.();
    this.#drained = undefined;
  }
}
