/** Converts model calls to v3 requests, and v3 responses to outcomes. Pure. */

import { create } from "@bufbuild/protobuf";
import { decodeMessage, toNumber } from "#etcd-api/proto/codec.ts";
import { KeyValueSchema } from "#etcd-api/proto/gen/kv_pb.ts";
import type { TxnResult } from "#etcd-api/proto/gen/results_pb.ts";
import {
  Compare_CompareTarget,
  CompareSchema,
  type DeleteRangeRequest,
  DeleteRangeRequestSchema,
  type DeleteRangeResponse,
  type PutRequest,
  PutRequestSchema,
  type RangeRequest,
  RangeRequestSchema,
  type RangeResponse,
  type RequestOp,
  RequestOpSchema,
  type ResponseHeader,
  type TxnRequest,
  TxnRequestSchema,
  type TxnResponse,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import type { OpenRange } from "#etcd-core/state/mvcc/range.ts";
import { must } from "#lib/assert.ts";
import { runToEnd } from "#lib/limits/steps.ts";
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
      ? { kind: "deleteRange", request: create(DeleteRangeRequestSchema, range) }
      : { kind: "range", request: create(RangeRequestSchema, { ...range, serializable: isSerializable }) };
  }
  const compare = conditions.map(({ key, modRevision }) =>
    create(CompareSchema, {
      target: Compare_CompareTarget.MOD,
      key: encodeText(key),
      targetUnion: { case: "modRevision", value: BigInt(modRevision) },
    }),
  );
  const ops = (acts: readonly TxnOp[]): RequestOp[] =>
    acts.map((act) => toRequestOp(act, isSerializable, lease));
  return {
    kind: "txn",
    request: create(TxnRequestSchema, { compare, success: ops(success), failure: ops(failure) }),
  };
}

function toPutRequest({ key, value }: Extract<TxnOp, { type: "put" }>, lease: bigint): PutRequest {
  return create(PutRequestSchema, { key: encodeText(key), value: encodeText(value), lease });
}

function toKeyRange({ key, end }: Exclude<TxnOp, { type: "put" }>): Pick<RangeRequest, "key" | "rangeEnd"> {
  return { key: encodeText(key), rangeEnd: encodeText(end ?? "") };
}

function toRequestOp(act: TxnOp, serializable: boolean, lease: bigint): RequestOp {
  if (act.type === "put")
    return create(RequestOpSchema, { request: { case: "requestPut", value: toPutRequest(act, lease) } });
  const range = toKeyRange(act);
  return act.type === "delete"
    ? create(RequestOpSchema, { request: { case: "requestDeleteRange", value: range } })
    : create(RequestOpSchema, { request: { case: "requestRange", value: { ...range, serializable } } });
}

export function responseToOutcome(kind: Message["kind"], response: object): Outcome {
  const { header } = response as { header: ResponseHeader | undefined };
  const revision = toNumber(must(header, () => "an answer has a header").revision);
  const one = (result: Result): Outcome => ({ type: "done", revision, succeeded: true, results: [result] });
  if (kind === "put") return one({ type: "put" });
  if (kind === "range") return one(toRangeResult(response as RangeResponse));
  if (kind === "deleteRange")
    return one({ type: "delete", count: toNumber((response as DeleteRangeResponse).deleted) });
  const { succeeded, responses } = response as TxnResponse | TxnResult;
  const results = responses.map(({ response: op }): Result => {
    if (op.case === "responseRange") return toRangeResult(op.value);
    if (op.case !== "responseDeleteRange") return { type: "put" };
    return { type: "delete", count: toNumber(op.value.deleted) };
  });
  return { type: "done", revision, succeeded, results };
}

function toRangeResult({ kvs, rest }: (RangeResponse | OpenRange) & Pick<OpenRange, "rest">): Result {
  // The simulation takes responses straight from the state machine.
  if (rest !== undefined) runToEnd(rest);
  const found = kvs.map((each): readonly [string, Stored] => {
    const { key, value, modRevision } =
      each instanceof Uint8Array ? decodeMessage(KeyValueSchema, each) : each;
    return [decodeText(key), { value: decodeText(value), modRevision: toNumber(modRevision) }];
  });
  return { type: "range", found };
}
