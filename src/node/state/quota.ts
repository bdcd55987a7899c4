/**
 * What a write costs of the space that the database may take. An estimate, which all members make alike: of the content,
 * not of the file. Pure. Source: etcd `server/etcdserver/quota.go`.
 */
import type { PutRequest, RequestOp, TxnRequest } from "../../wire/proto/gen/rpc.ts";
import type { V3Kind, V3Requests } from "../../wire/proto/v3-requests.ts";

/** Bytes, of what is kept beside key and value. */
const PUT_OVERHEAD = 256;
const LEASE_COST = 64;

/** Bytes; 0: it makes the database no larger. */
export function costOf<K extends V3Kind>(kind: K, request: V3Requests[K]): number;
export function costOf(kind: V3Kind, request: V3Requests[V3Kind]): number {
  switch (kind) {
    case "put":
      return putCost(request as PutRequest);
    case "txn":
      return txnCost(request as TxnRequest);
    case "leaseGrant":
      return LEASE_COST;
    default:
      return 0;
  }
}

const putCost = ({ key, value }: PutRequest): number => PUT_OVERHEAD + key.length + value.length;

/** Of the dearer branch. Transactions inside cost nothing, as in etcd: which write is refused must be the same everywhere. */
const txnCost = ({ success, failure }: TxnRequest): number =>
  Math.max(branchCost(success), branchCost(failure));

const branchCost = (ops: readonly RequestOp[]): number =>
  ops.reduce((sum, { requestPut }) => sum + (requestPut === undefined ? 0 : putCost(requestPut)), 0);
