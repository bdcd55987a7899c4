/** Short builders for v3 requests. Keys and values are latin1 strings. */
import { bytesOfLatin1 } from "#lib/bytes/latin1.ts";
import {
  type Compare,
  type DeleteRangeRequest,
  newCompare,
  newDeleteRangeRequest,
  newPutRequest,
  newRangeRequest,
  newRequestOp,
  newTxnRequest,
  type PutRequest,
  type RangeRequest,
  type RequestOp,
  type TxnRequest,
} from "#wire/proto/gen/rpc.ts";

export const rangeOf = (key: string, rangeEnd = "", more: Partial<RangeRequest> = {}): RangeRequest =>
  newRangeRequest({ ...more, key: bytesOfLatin1(key), rangeEnd: bytesOfLatin1(rangeEnd) });

export const putOf = (key: string, value = "", more: Partial<PutRequest> = {}): PutRequest =>
  newPutRequest({ ...more, key: bytesOfLatin1(key), value: bytesOfLatin1(value) });

export const deleteOf = (
  key: string,
  rangeEnd = "",
  more: Partial<DeleteRangeRequest> = {},
): DeleteRangeRequest =>
  newDeleteRangeRequest({ ...more, key: bytesOfLatin1(key), rangeEnd: bytesOfLatin1(rangeEnd) });

export const compareOf = (key: string, more: Partial<Compare>, rangeEnd = ""): Compare =>
  newCompare({ ...more, key: bytesOfLatin1(key), rangeEnd: bytesOfLatin1(rangeEnd) });

export const rangeOp = (...args: Parameters<typeof rangeOf>): RequestOp =>
  newRequestOp({ requestRange: rangeOf(...args) });
export const putOp = (...args: Parameters<typeof putOf>): RequestOp =>
  newRequestOp({ requestPut: putOf(...args) });
export const deleteOp = (...args: Parameters<typeof deleteOf>): RequestOp =>
  newRequestOp({ requestDeleteRange: deleteOf(...args) });
export const txnOp = (requestTxn: TxnRequest): RequestOp => newRequestOp({ requestTxn });

/** By default the transaction has no conditions, so `success` runs. */
export const txnOf = (
  success: readonly RequestOp[],
  compare: readonly Compare[] = [],
  failure: readonly RequestOp[] = [],
): TxnRequest => newTxnRequest({ compare, success, failure });
