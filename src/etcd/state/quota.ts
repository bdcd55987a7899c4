/**
 * Estimates how much of the storage quota a write uses. The estimate depends only on the request, so all members agree.
 * Pure. Source: etcd `server/etcdserver/quota.go`.
 */
import type { PutRequest, RequestOp, TxnRequest } from "#wire/proto/gen/rpc.ts";
import type { V3Kind, V3Requests } from "#wire/proto/v3-requests.ts";

/** The bytes charged in addition to key and value. */
const PUT_OVERHEAD = 256;
const LEASE_COST = 64;

/** Returns the cost in bytes, or 0 if the request does not grow the database. */
export function estimateQuotaCost<K extends V3Kind>(kind: K, request: V3Requests[K]): number;
export function estimateQuotaCost(kind: V3Kind, request: V3Requests[V3Kind]): number {
  switch (kind) {
    case "put":
      return getPutCost(request as PutRequest);
    case "txn":
      return getTxnCost(request as TxnRequest);
    case "leaseGrant":
      return LEASE_COST;
    default:
      return 0;
  }
}

const getPutCost = ({ key, value }: PutRequest): number => PUT_OVERHEAD + key.length + value.length;

/** Nested transactions cost nothing, as in etcd, because all members must reject the same writes. */
const getTxnCost = ({ success, failure }: TxnRequest): number =>
  Math.max(getBranchCost(success), getBranchCost(failure));

const getBranchCost = (ops: readonly RequestOp[]): number =>
  ops.reduce((sum, { requestPut }) => sum + (requestPut === undefined ? 0 : getPutCost(requestPut)), 0);
