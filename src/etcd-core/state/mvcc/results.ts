/** Builds the messages of the serving path as literals, because `create` took 6 % of the time in a profile of ranges. Pure. */
import type { OpResult, PutResult, RangeResult, TxnResult } from "#etcd-api/proto/gen/results_pb.ts";
import type { ResponseHeader } from "#etcd-api/proto/gen/rpc_pb.ts";

/** Returns a header with only the revision. The API adds the member's IDs and term. */
function createHeader(revision: number): ResponseHeader {
  const $typeName = "etcdserverpb.ResponseHeader";
  return { $typeName, clusterId: 0n, memberId: 0n, revision: BigInt(revision), raftTerm: 0n };
}

export function createEmptyRange(revision: number): RangeResult {
  return {
    $typeName: "quorate.RangeResult",
    header: createHeader(revision),
    kvs: [],
    more: false,
    count: 0n,
  };
}

export function createPutResult(revision: number, prevKv?: Uint8Array): PutResult {
  return { $typeName: "quorate.PutResult", header: createHeader(revision), prevKv };
}

export function createOpResult(response: OpResult["response"]): OpResult {
  return { $typeName: "quorate.OpResult", response };
}

export function createTxnResult(revision: number, succeeded: boolean, responses: OpResult[]): TxnResult {
  return { $typeName: "quorate.TxnResult", header: createHeader(revision), succeeded, responses };
}
