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

/** Builds a transaction that creates the key, or reads it if it exists. Both branches then read `also`. */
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

/** Returns the create revision of the key from the response to `candidacy`. */
export function createRevisionOf(
  { succeeded, responses }: TxnResponse,
  { revision }: ResponseHeader,
): number {
  const existing = responses[0]?.responseRange?.kvs[0];
  return succeeded || existing === undefined ? revision : plain(existing).createRevision;
}

/** Builds a transaction that runs `op` if the key has this create revision. Revision 0 matches a missing key. */
export function ifCreatedAt(key: Uint8Array, revision: number, op: RequestOp): TxnRequest {
  const compare = newCompare({
    key,
    target: CompareTarget.create,
    result: CompareResult.equal,
    createRevision: revision,
  });
  return { compare: [compare], success: [op], failure: [] };
}
