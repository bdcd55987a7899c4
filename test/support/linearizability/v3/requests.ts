/** Converts model calls to v3 requests, and v3 responses to outcomes. Pure. */

import type { OpenRange } from "#etcd/state/mvcc/range.ts";
import { must } from "#lib/assert.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { decodeKeyValue } from "#wire/proto/gen/kv.ts";
import {
  CompareTarget,
  type DeleteRangeRequest,
  type DeleteRangeResponse,
  newCompare,
  newDeleteRangeRequest,
  newPutRequest,
  newRangeRequest,
  newRequestOp,
  newTxnRequest,
  type PutRequest,
  type RangeRequest,
  type RangeResponse,
  type RequestOp,
  type ResponseHeader,
  type TxnRequest,
  type TxnResponse,
} from "#wire/proto/gen/rpc.ts";
import type { Outcome } from "./check.ts";
import type { Call, Result, Stored, TxnOp } from "./keyspace.ts";

export type Message =
  | { readonly kind: "put"; readonly request: PutRequest }
  | { readonly kind: "deleteRange"; readonly request: DeleteRangeRequest }
  | { readonly kind: "range"; readonly request: RangeRequest }
  | { readonly kind: "txn"; readonly request: TxnRequest };

/** Keys and values are plain text. */
export const encodeText = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text));
export const decodeText = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

/**
 * Converts a call to the simplest v3 request that expresses it.
 * @param lease The lease for puts, or 0n.
 */
export function toV3Request(
  { conditions, success, failure }: Call,
  isSerializable: boolean,
  lease: bigint,
): Message {
  const [only] = success;
  if (conditions.length === 0 && success.length === 1 && only !== undefined) {
    if (only.type === "put") return { kind: "put", request: toPutRequest(only, lease) };
    const range = toKeyRange(only);
    return only.type === "delete"
      ? { kind: "deleteRange", request: newDeleteRangeRequest(range) }
      : { kind: "range", request: newRangeRequest({ ...range, serializable: isSerializable }) };
  }
  const compare = conditions.map(({ key, modRevision }) =>
    newCompare({ target: CompareTarget.mod, key: encodeText(key), modRevision }),
  );
  const ops = (acts: readonly TxnOp[]): RequestOp[] =>
    acts.map((act) => toRequestOp(act, isSerializable, lease));
  return { kind: "txn", request: newTxnRequest({ compare, success: ops(success), failure: ops(failure) }) };
}

function toPutRequest({ key, value }: Extract<TxnOp, { type: "put" }>, lease: bigint): PutRequest {
  return newPutRequest({ key: encodeText(key), value: encodeText(value), lease });
}

function toKeyRange({ key, end }: Exclude<TxnOp, { type: "put" }>): Pick<RangeRequest, "key" | "rangeEnd"> {
  return { key: encodeText(key), rangeEnd: encodeText(end ?? "") };
}

function toRequestOp(act: TxnOp, serializable: boolean, lease: bigint): RequestOp {
  if (act.type === "put") return newRequestOp({ requestPut: toPutRequest(act, lease) });
  const range = toKeyRange(act);
  return act.type === "delete"
    ? newRequestOp({ requestDeleteRange: newDeleteRangeRequest(range) })
    : newRequestOp({ requestRange: newRangeRequest({ ...range, serializable }) });
}

export function responseToOutcome(kind: Message["kind"], response: object): Outcome {
  const { header } = response as { header: ResponseHeader | undefined };
  const { revision } = must(header, () => "an answer has a header");
  const one = (result: Result): Outcome => ({ type: "done", revision, succeeded: true, results: [result] });
  if (kind === "put") return one({ type: "put" });
  if (kind === "range") return one(toRangeResult(response as RangeResponse));
  if (kind === "deleteRange")
    return one({ type: "delete", count: (response as DeleteRangeResponse).deleted });
  const { succeeded, responses } = response as TxnResponse;
  const results = responses.map(({ responseRange, responseDeleteRange }): Result => {
    if (responseRange !== undefined) return toRangeResult(responseRange);
    if (responseDeleteRange === undefined) return { type: "put" };
    return { type: "delete", count: responseDeleteRange.deleted };
  });
  return { type: "done", revision, succeeded, results };
}

function toRangeResult({ kvs, rest }: RangeResponse & Pick<OpenRange, "rest">): Result {
  // The simulation takes responses straight from the state machine.
  if (rest !== undefined) runToEnd(rest);
  const found = kvs.map((each): readonly [string, Stored] => {
    const { key, value, modRevision } = "encoded" in each ? decodeKeyValue(each.encoded) : each;
    return [decodeText(key), { value: decodeText(value), modRevision }];
  });
  return { type: "range", found };
}
