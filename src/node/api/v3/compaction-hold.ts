/** Keeps the values of an unfinished response from being compacted. */

import type { EncodedMessage } from "#etcd-api/proto/pieces.ts";
import { Code, RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { ServerCall } from "#etcd-api/server/service.ts";
import type { KeySpace } from "#etcd-core/state/mvcc/key-space.ts";
import type { Steps } from "#lib/limits/steps.ts";
import type { V3Node } from "./v3-node.ts";

/**
 * Thrown if a snapshot replaces the keyspace during a read. The read can start again, because the new keyspace is more
 * recent.
 */
export const KEYSPACE_REPLACED: RpcError = new RpcError(
  Code.aborted,
  "etcdserver: a snapshot replaced the keyspace while the response was read",
);

/** How long a response may delay compactions. After that, it can still finish unless a compaction happens first. */
const HOLD_MS = 60_000;

/** Delays compactions from its creation until `release`, or for `HOLD_MS`. */
export class CompactionHold {
  readonly kv: KeySpace;
  readonly #node: V3Node;
  readonly #compactRevision: number;
  #release: (() => void) | undefined;
  readonly #timer = setTimeout(() => this.release(), HOLD_MS).unref();

  constructor(node: V3Node) {
    this.#node = node;
    this.kv = node.machine.kv;
    this.#compactRevision = this.kv.compactRevision;
    this.#release = this.kv.hold();
  }

  /** Builds a response in the caller's lane, and releases the hold. */
  build(call: ServerCall, steps: Steps<EncodedMessage>): EncodedMessage | Promise<EncodedMessage> {
    return call.lane.runInSlices(this.#build(call, steps));
  }

  *#build(call: ServerCall, steps: Steps<EncodedMessage>): Steps<EncodedMessage> {
    try {
      return yield* this.guard(call, steps);
    } finally {
      this.release();
    }
  }

  /**
   * Runs the steps, and checks before each that the call is still wanted and its values still exist.
   * @throws RpcError compacted, `KEYSPACE_REPLACED`, or the reason for the cancellation
   */
  *guard<T>(call: ServerCall, steps: Steps<T>): Steps<T> {
    for (;;) {
      if (call.isCanceled) throw call.signal.reason;
      if (this.#node.machine.kv !== this.kv) throw KEYSPACE_REPLACED;
      if (this.#release === undefined && this.kv.compactRevision !== this.#compactRevision)
        throw RPC_ERRORS.compacted;
      const step = steps.next();
      if (step.done === true) return step.value;
      yield;
    }
  }

  release(): void {
    clearTimeout(this.#timer);
    this.#release?.();
    this.#release = undefined;
  }
}
