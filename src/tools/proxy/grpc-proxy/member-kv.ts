/** KV calls to the members, optionally ordered by revision. Source: etcd `client/v3/ordering/kv.go`. */
import * as rpc from "../../../wire/proto/gen/rpc.ts";
import { Code, RpcError } from "../../../wire/proto/rpc-error.ts";
import type { Passed, Upstream } from "./upstream.ts";

/** The KV service: requests are messages, answers the bytes of messages. All throw RpcError. */
export interface KvCalls {
  range(request: rpc.RangeRequest, call: Passed): Promise<Uint8Array>;
  put(request: rpc.PutRequest, call: Passed): Promise<Uint8Array>;
  deleteRange(request: rpc.DeleteRangeRequest, call: Passed): Promise<Uint8Array>;
  txn(request: rpc.TxnRequest, call: Passed): Promise<Uint8Array>;
  compact(request: rpc.CompactionRequest, call: Passed): Promise<Uint8Array>;
}

export interface MemberKvOptions {
  readonly upstream: Pick<Upstream, "unary" | "endpoints">;
  /** `--experimental-serializable-ordering` */
  readonly isOrdered: boolean;
}

/** How often each endpoint is asked for a revision that was seen already. */
const ORDER_TRIES = 5;
const NO_GREATER_REVISION = new RpcError(
  Code.unknown,
  "etcdclient: no cluster members have a revision higher than the previously received revision",
);

export class MemberKv implements KvCalls {
  readonly #upstream: MemberKvOptions["upstream"];
  readonly #isOrdered: boolean;
  /** The newest that was seen. */
  #revision = 0;

  constructor({ upstream, isOrdered }: MemberKvOptions) {
    this.#upstream = upstream;
    this.#isOrdered = isOrdered;
  }

  range(request: rpc.RangeRequest, call: Passed): Promise<Uint8Array> {
    return this.#read("Range", rpc.encodeRangeRequest(request), call);
  }

  put(request: rpc.PutRequest, call: Passed): Promise<Uint8Array> {
    return this.#write("Put", rpc.encodePutRequest(request), call);
  }

  deleteRange(request: rpc.DeleteRangeRequest, call: Passed): Promise<Uint8Array> {
    return this.#write("DeleteRange", rpc.encodeDeleteRangeRequest(request), call);
  }

  txn(request: rpc.TxnRequest, call: Passed): Promise<Uint8Array> {
    const bytes = rpc.encodeTxnRequest(request);
    return isReadOnly(request) ? this.#read("Txn", bytes, call) : this.#write("Txn", bytes, call);
  }

  compact(request: rpc.CompactionRequest, call: Passed): Promise<Uint8Array> {
    return this.#upstream.unary(
      "/etcdserverpb.KV/Compact",
      rpc.encodeCompactionRequest(request),
      call,
      false,
    );
  }

  async #write(method: string, request: Uint8Array, call: Passed): Promise<Uint8Array> {
    const answer = await this.#upstream.unary(`/etcdserverpb.KV/${method}`, request, call, false);
    if (this.#isOrdered) this.#revision = Math.max(this.#revision, revisionOf(answer));
    return answer;
  }

  /** Of a revision not below what was seen before. @throws RpcError where no member has that. */
  async #read(method: string, request: Uint8Array, call: Passed): Promise<Uint8Array> {
    const upstream = this.#upstream;
    for (let tries = 0; ; tries++) {
      const seen = this.#revision;
      const answer = await upstream.unary(`/etcdserverpb.KV/${method}`, request, call, true);
      if (!this.#isOrdered) return answer;
      const revision = revisionOf(answer);
      this.#revision = Math.max(this.#revision, revision);
      if (revision >= seen) return answer;
      if (tries >= ORDER_TRIES * upstream.endpoints.length) throw NO_GREATER_REVISION;
    }
  }
}

function isReadOnly({ success, failure }: rpc.TxnRequest): boolean {
  return [...success, ...failure].every(({ requestRange }) => requestRange !== undefined);
}

/** Of the header, which is the first field of every answer here. */
function revisionOf(answer: Uint8Array): number {
  return rpc.decodeCompactionResponse(answer).header?.revision ?? 0;
}
