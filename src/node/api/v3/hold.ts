/** Keeps the values of an unfinished response from being compacted. */
import type { KeySpace } from "#node/state/mvcc/key-space.ts";
import { Code, RPC_ERRORS, RpcError } from "#wire/proto/rpc-error.ts";
import type { V3NodePort } from "./node-port.ts";

/** A read starts again after this error, because the new keyspace is more recent. */
export const REPLACED: RpcError = new RpcError(
  Code.aborted,
  "etcdserver: a snapshot replaced the keyspace while the response was read",
);

/** A response that depends on its client's speed delays compactions for this long at most. */
const HOLD_MS = 60_000;

export class Hold {
  readonly kv: KeySpace;
  readonly #node: V3NodePort;
  readonly #compactRevision: number;
  #release: (() => void) | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(node: V3NodePort) {
    this.#node = node;
    this.kv = node.machine.kv;
    this.#compactRevision = this.kv.compactRevision;
    this.#release = this.kv.hold();
  }

  /** Releases the hold after `HOLD_MS`. The response then continues until the next compaction. */
  limit(): void {
    this.#timer ??= setTimeout(() => this.release(), HOLD_MS).unref();
  }

  /** Call it before each step of reading. @throws RpcError compacted, `REPLACED` */
  check(): void {
    if (this.#node.machine.kv !== this.kv) throw REPLACED;
    if (this.#release === undefined && this.kv.compactRevision !== this.#compactRevision)
      throw RPC_ERRORS.compacted;
  }

  release(): void {
    clearTimeout(this.#timer);
    this.#release?.();
    this.#release = undefined;
  }
}
