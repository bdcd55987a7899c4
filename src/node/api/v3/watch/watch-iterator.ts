/** A watch inside the server, whose consumer pulls one batch of events at a time. */

import { decodeMessage } from "#etcd-api/proto/codec.ts";
import type { Event } from "#etcd-api/proto/gen/kv_pb.ts";
import { WatchResponseSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS, type RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { ServerCall } from "#etcd-api/server/service.ts";
import type { WatchOptions } from "#etcd-core/state/mvcc/watch-group.ts";
import type { Watch, WatchBatch, WatchReceiver } from "#etcd-core/state/mvcc/watch-hub.ts";
import type { V3Context } from "../context.ts";
import { chargeHeldBytes } from "../hold-request.ts";
import type { OpenStream, OpenStreams } from "../open-streams.ts";
import type { V3Node } from "../v3-node.ts";

export interface EventBatch {
  /** The store's revision when the events were delivered. */
  readonly revision: number;
  readonly events: readonly Event[];
}

export type WatchRange = Pick<WatchOptions, "key" | "rangeEnd" | "startRevision" | "noPut">;

/** The owner of an iterator must call `close`. */
export class WatchIterator implements WatchReceiver, OpenStream {
  readonly #node: V3Node;
  readonly #streams: OpenStreams;
  readonly #call: ServerCall;
  readonly #watch: Watch;
  /** The watched key may be another client's, and much longer than the call's own request. */
  readonly #endCharge: () => void;
  /** The unread batch. The hub holds back further batches until it is taken. */
  #batch: WatchBatch | undefined = undefined;
  #error: RpcError | undefined = undefined;
  #wake: (() => void) | undefined = undefined;
  /** An abort listener, because an `onCancel` listener cannot be removed and one call may open many watches. */
  readonly #onAbort = (): void => this.fail(this.#call.signal.reason as RpcError);

  /** @param call Cancelling this call ends the watch. */
  constructor({ node, streams }: V3Context, call: ServerCall, range: WatchRange) {
    this.#node = node;
    this.#streams = streams;
    this.#call = call;
    this.#watch = node.watches.watch({ ...range, noDelete: false, prevKv: false }, this);
    this.#endCharge = chargeHeldBytes(call, range.key.length);
    streams.add(this, false);
    if (call.signal.aborted) this.#onAbort();
    else call.signal.addEventListener("abort", this.#onAbort);
  }

  get isReady(): boolean {
    return this.#batch === undefined;
  }

  onEvents(_watch: Watch, batch: WatchBatch): void {
    this.#batch = batch;
    this.#wake?.();
  }

  onCompacted(): void {
    this.fail(RPC_ERRORS.compacted);
  }

  fail(error: RpcError): void {
    this.#error ??= error;
    this.#wake?.();
  }

  /** Waits for the next batch of events. @throws RpcError if the watch has ended. */
  async next(): Promise<EventBatch> {
    while (this.#batch === undefined) {
      if (this.#error !== undefined) throw this.#error;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    const batch = this.#batch;
    this.#batch = undefined;
    this.#node.watches.resume(this);
    const { events } = decodeMessage(WatchResponseSchema, batch.encodeAfter([]));
    return { revision: batch.revision, events };
  }

  close(): void {
    this.#endCharge();
    this.#call.signal.removeEventListener("abort", this.#onAbort);
    this.#streams.delete(this);
    this.#node.watches.cancel(this.#watch);
  }
}
