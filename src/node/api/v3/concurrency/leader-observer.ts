/** Streams the current leader of an election and each change. Source: etcd `client/v3/concurrency/election.go`. */

import { latin1Of } from "#lib/bytes/latin1.ts";
import type { ServerStream } from "#wire/grpc/service.ts";
import type { LeaderResponse } from "#wire/proto/gen/election.ts";
import type { KeyValue } from "#wire/proto/gen/kv.ts";
import { RpcError } from "#wire/proto/rpc-error.ts";
import { needsLeader } from "../call-checks.ts";
import type { V3Context } from "../context.ts";
import type { OpenStream } from "../open-streams.ts";
import type { WatchIterator } from "../watch/watch-iterator.ts";
import { decodedKeyValue, endOf, firstCreated, isPut, type LockQueue } from "./lock-queue.ts";

export class LeaderObserver implements OpenStream {
  readonly #prefix: string;
  readonly #stream: ServerStream<never, LeaderResponse>;
  readonly #queue: LockQueue;
  readonly #context: V3Context;
  #drained: (() => void) | undefined = undefined;
  #iterator: WatchIterator | undefined = undefined;
  #isClosed = false;

  constructor(
    prefix: string,
    stream: ServerStream<never, LeaderResponse>,
    queue: LockQueue,
    context: V3Context,
  ) {
    this.#prefix = prefix;
    this.#stream = stream;
    this.#queue = queue;
    this.#context = context;
  }

  /** Resolves when the stream has ended. */
  async run(): Promise<void> {
    const { call } = this.#stream;
    this.#context.streams.add(this, needsLeader(call));
    this.#stream.onDrain(() => this.#wake());
    call.onCancel((reason) => this.fail(reason));
    try {
      while (!this.#isClosed) await this.#follow();
    } catch (error) {
      // Like etcd, end the stream without reporting the error.
      if (!(error instanceof RpcError)) throw error;
    } finally {
      this.#context.streams.delete(this);
    }
    this.#stream.end();
  }

  fail(error: RpcError): void {
    this.#isClosed = true;
    this.#stream.fail(error);
    this.#wake();
    // The call may not be cancelled, so the iterator has to be stopped explicitly.
    this.#iterator?.fail(error);
  }

  /** Reports one leader and its updates until its key is deleted. */
  async #follow(): Promise<void> {
    const { header, found } = await this.#queue.first(firstCreated(this.#prefix), this.#stream.call);
    this.#stream.call.reservation?.release();
    if (this.#isClosed) return;
    const leader = found ?? (await this.#firstPut(header.revision + 1));
    const from = found === undefined ? leader.modRevision : header.revision;
    await this.#send(from, leader);
    const key = latin1Of(leader.key);
    const options = { key, rangeEnd: "", startRevision: from + 1, noPut: false };
    const iterator = this.#watch(options);
    try {
      while (!this.#isClosed) {
        const { revision, events } = await iterator.next();
        for (const event of events) {
          if (!isPut(event) || event.kv === undefined) return;
          await this.#send(revision, decodedKeyValue(event.kv));
        }
      }
    } finally {
      iterator.close();
    }
  }

  async #firstPut(startRevision: number): Promise<KeyValue> {
    const range = { key: this.#prefix, rangeEnd: endOf(this.#prefix), startRevision, noPut: false };
    const iterator = this.#watch(range);
    try {
      for (;;) {
        const put = (await iterator.next()).events.find(isPut);
        if (put?.kv !== undefined) return decodedKeyValue(put.kv);
      }
    } finally {
      iterator.close();
    }
  }

  /** The caller must close the iterator. */
  #watch(range: Parameters<LockQueue["watch"]>[0]): WatchIterator {
    this.#iterator = this.#queue.watch(range, this.#stream.call);
    return this.#iterator;
  }

  /** Resolves when the client has room for more. */
  async #send(revision: number, kv: KeyValue): Promise<void> {
    while (!this.#isClosed && !this.#stream.checkRoom(kv.key.length + kv.value.length)) await this.#room();
    if (!this.#isClosed && !this.#stream.write({ header: this.#context.headers.at(revision), kv }))
      await this.#room();
  }

  async #room(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#drained = resolve;
    });
  }

  #wake(): void {
    this.#drained?.();
    this.#drained = undefined;
  }
}
