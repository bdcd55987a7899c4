/**
 * `--namespace`: a prefix that clients do not see. It is put before the keys of what they ask and taken from the keys of
 * what is answered. Pure. Source: etcd `client/v3/namespace/kv.go`, `watch.go`, `lease.go`, `util.go`.
 */
import { bytesOfLatin1, latin1Of } from "../../../lib/latin1.ts";
import { type Event, type KeyValue, newKeyValue } from "../../../wire/proto/gen/kv.ts";
import type {
  Compare,
  DeleteRangeRequest,
  DeleteRangeResponse,
  LeaseTimeToLiveResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  RequestOp,
  ResponseOp,
  TxnRequest,
  TxnResponse,
} from "../../../wire/proto/gen/rpc.ts";
import { RPC_ERRORS } from "../../../wire/proto/rpc-error.ts";
import type { Encoded } from "../../../wire/proto/wire.ts";

/** One key, or all from it to `rangeEnd`. */
export interface Keys {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

/** From a key on to the last one, as etcd writes it. */
const NO_END = "\0";

export class Namespace {
  readonly #prefix: string;
  /** The first key behind all that begin with the prefix. */
  readonly #end: string;

  /** @param prefix Its bytes, one character each. Not empty. */
  constructor(prefix: string) {
    this.#prefix = prefix;
    this.#end = endOf(prefix);
  }

  /** Of a request, with its keys within the namespace. @throws RpcError emptyKey */
  range(request: RangeRequest): RangeRequest {
    return { ...request, ...this.keys(request) };
  }

  put(request: PutRequest): PutRequest {
    return { ...request, key: this.#key(request.key) };
  }

  deleteRange(request: DeleteRangeRequest): DeleteRangeRequest {
    return { ...request, ...this.keys(request) };
  }

  txn(request: TxnRequest): TxnRequest {
    return {
      compare: request.compare.map((compare): Compare => ({ ...compare, ...this.keys(compare) })),
      success: request.success.map((op) => this.#op(op)),
      failure: request.failure.map((op) => this.#op(op)),
    };
  }

  keys({ key, rangeEnd }: Keys): Keys {
    return { key: this.#key(key), rangeEnd: this.#rangeEnd(rangeEnd) };
  }

  ranged(response: RangeResponse): RangeResponse {
    return { ...response, kvs: response.kvs.map((kv) => this.#without(kv)) };
  }

  putDone(response: PutResponse): PutResponse {
    return { ...response, prevKv: this.#maybeWithout(response.prevKv) };
  }

  deleted(response: DeleteRangeResponse): DeleteRangeResponse {
    return { ...response, prevKvs: response.prevKvs.map((kv) => this.#without(kv)) };
  }

  txnDone(response: TxnResponse): TxnResponse {
    return { ...response, responses: response.responses.map((op) => this.#opDone(op)) };
  }

  event(event: Event): Event {
    return { ...event, kv: this.#maybeWithout(event.kv), prevKv: this.#maybeWithout(event.prevKv) };
  }

  leaseKeys(response: LeaseTimeToLiveResponse): LeaseTimeToLiveResponse {
    const keys = response.keys.map((key) => latin1Of(key)).filter((key) => key.startsWith(this.#prefix));
    return { ...response, keys: keys.map((key) => bytesOfLatin1(key.slice(this.#prefix.length))) };
  }

  /** An empty key would become that of the prefix itself. */
  #key(key: Uint8Array): Uint8Array {
    if (key.length === 0) throw RPC_ERRORS.emptyKey;
    return bytesOfLatin1(this.#prefix + latin1Of(key));
  }

  #rangeEnd(end: Uint8Array): Uint8Array {
    if (end.length === 0) return end;
    const text = latin1Of(end);
    return bytesOfLatin1(text === NO_END ? this.#end : this.#prefix + text);
  }

  #op({ requestRange, requestPut, requestDeleteRange, requestTxn }: RequestOp): RequestOp {
    return {
      requestRange: requestRange && this.range(requestRange),
      requestPut: requestPut && this.put(requestPut),
      requestDeleteRange: requestDeleteRange && this.deleteRange(requestDeleteRange),
      requestTxn: requestTxn && this.txn(requestTxn),
    };
  }

  #opDone({ responseRange, responsePut, responseDeleteRange, responseTxn }: ResponseOp): ResponseOp {
    return {
      responseRange: responseRange && this.ranged(responseRange),
      responsePut: responsePut && this.putDone(responsePut),
      responseDeleteRange: responseDeleteRange && this.deleted(responseDeleteRange),
      responseTxn: responseTxn && this.txnDone(responseTxn),
    };
  }

  #without(kv: KeyValue | Encoded): KeyValue | Encoded {
    return "encoded" in kv ? kv : newKeyValue({ ...kv, key: kv.key.subarray(this.#prefix.length) });
  }

  #maybeWithout(kv: KeyValue | Encoded | undefined): KeyValue | Encoded | undefined {
    return kv && this.#without(kv);
  }
}

/** The next text that does not begin with it; behind bytes of 255 only, there is no end. */
function endOf(prefix: string): string {
  for (let at = prefix.length - 1; at >= 0; at--) {
    const byte = prefix.charCodeAt(at);
    if (byte < 0xff) return prefix.slice(0, at) + String.fromCharCode(byte + 1);
  }
  return NO_END;
}
