/** How one stands in line, for a lock or in an election. Source: etcd `client/v3/concurrency/{mutex,election}.go`. */
import {
  CompareResult,
  CompareTarget,
  newCompare,
  newPutRequest,
  newRangeRequest,
  newRequestOp,
  type RangeRequest,
  type RequestOp,
  type ResponseHeader,
  type TxnRequest,
  type TxnResponse,
} from "../../../wire/proto/gen/rpc.ts";
import { plain } from "./in-process-client.ts";

/** Puts the key, or reads it where it is there already; and then reads something else. */
export function candidacy(
  key: Uint8Array,
  value: Uint8Array,
  lease: bigint,
  also?: RangeRequest,
): TxnRequest {
  const others = also === undefined ? [] : [newRequestOp({ requestRange: also })];
  const put = newRequestOp({ requestPut: newPutRequest({ key, value, lease }) });
  const get = newRequestOp({ requestRange: newRangeRequest({ key }) });
  return { ...ifCreatedAt(key, 0, put), success: [put, ...others], failure: [get, ...others] };
}

/** When the key of a candidacy was put: now, or before. */
export function createRevisionOf(
  { succeeded, responses }: TxnResponse,
  { revision }: ResponseHeader,
): number {
  const kept = responses[0]?.responseRange?.kvs[0];
  return succeeded || kept === undefined ? revision : plain(kept).createRevision;
}

/** One operation, if the key is the one that was put then. @param revision 0: if there is none. */
export function ifCreatedAt(key: Uint8Array, revision: number, op: RequestOp): TxnRequest {
  const compare = newCompare({
    key,
    target: CompareTarget.create,
    result: CompareResult.equal,
    createRevision: revision,
  });
  return { compare: [compare], success: [op], failure: [] };
}
