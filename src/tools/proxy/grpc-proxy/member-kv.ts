/**
 * The keys of the cluster, as its members have them: within their namespace, and in order where that is wanted. Source:
 * etcd `client/v3/namespace/kv.go`, `client/v3/ordering/kv.go`.
 */
import * as rpc from "../../../wire/proto/gen/rpc.ts";
import { Code, RpcError } from "../../../wire/proto/rpc-error.ts";
import type { Namespace } from "./namespace.ts";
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
  readonly namespace: Namespace | undefined;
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
  readonly #namespace: Namespace | undefined;
  readonly #isOrdered: boolean;
  /** The newest that was seen. */
  #revision = 0;

  constructor({ upstream, namespace, isOrdered }: MemberKvOptions) {
    this.#upstream = upstream;
    this.#namespace = namespace;
    this.#isOrdered = isOrdered;
  }

  async range(request: rpc.RangeRequest, call: Passed): Promise<Uint8Array> {
    const namespace = this.#namespace;
    const answer = await this.#read(
      "Range",
      rpc.encodeRangeRequest(namespace?.range(request) ?? request),
      call,
    );
    return namespace === undefined
      ? answer
      : rpc.encodeRangeResponse(namespace.ranged(rpc.decodeRangeResponse(answer)));
  }

  async put(request: rpc.PutRequest, call: Passed): Promise<Uint8Array> {
    const namespace = this.#namespace;
    const answer = await this.#write("Put", rpc.encodePutRequest(namespace?.put(request) ?? request), call);
    return namespace === undefined
      ? answer
      : rpc.encodePutResponse(namespace.putDone(rpc.decodePutResponse(answer)));
  }

  async deleteRange(request: rpc.DeleteRangeRequest, call: Passed): Promise<Uint8Array> {
    const namespace = this.#namespace;
    const asked = rpc.encodeDeleteRangeRequest(namespace?.deleteRange(request) ?? request);
    const answer = await this.#write("DeleteRange", asked, call);
    return namespace === undefined
      ? answer
      : rpc.encodeDeleteRangeResponse(namespace.deleted(rpc.decodeDeleteRangeResponse(answer)));
  }

  async txn(request: rpc.TxnRequest, call: Passed): Promise<Uint8Array> {
    const namespace = this.#namespace;
    const asked = rpc.encodeTxnRequest(namespace?.txn(request) ?? request);
    const answer = await (isReadOnly(request)
      ? this.#read("Txn", asked, call)
      : this.#write("Txn", asked, call));
    return namespace === undefined
      ? answer
      : rpc.encodeTxnResponse(namespace.txnDone(rpc.decodeTxnResponse(answer)));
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
