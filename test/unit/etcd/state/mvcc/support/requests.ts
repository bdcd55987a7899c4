/** Short builders for v3 requests. Keys and values are latin1 strings. */
import { encodeLatin1 } from "#lib/bytes/latin1.ts";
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

export const buildRange = (key: string, rangeEnd = "", more: Partial<RangeRequest> = {}): RangeRequest =>
  newRangeRequest({ ...more, key: encodeLatin1(key), rangeEnd: encodeLatin1(rangeEnd) });

export const buildPut = (key: string, value = "", more: Partial<PutRequest> = {}): PutRequest =>
  newPutRequest({ ...more, key: encodeLatin1(key), value: encodeLatin1(value) });

export const buildDelete = (
  key: string,
  rangeEnd = "",
  more: Partial<DeleteRangeRequest> = {},
): DeleteRangeRequest =>
  newDeleteRangeRequest({ ...more, key: encodeLatin1(key), rangeEnd: encodeLatin1(rangeEnd) });

export const buildCompare = (key: string, more: Partial<Compare>, rangeEnd = ""): Compare =>
  newCompare({ ...more, key: encodeLatin1(key), rangeEnd: encodeLatin1(rangeEnd) });

export const rangeOp = (...args: Parameters<typeof buildRange>): RequestOp =>
  newRequestOp({ requestRange: buildRange(...args) });
export const putOp = (...args: Parameters<typeof buildPut>): RequestOp =>
  newRequestOp({ requestPut: buildPut(...args) });
export const deleteOp = (...args: Parameters<typeof buildDelete>): RequestOp =>
  newRequestOp({ requestDeleteRange: buildDelete(...args) });
export const txnOp = (requestTxn: TxnRequest): RequestOp => newRequestOp({ requestTxn });

/** By default the transaction has no conditions, so `success` runs. */
export const buildTxn = (
  success: readonly RequestOp[],
  compare: readonly Compare[] = [],
  failure: readonly RequestOp[] = [],
): TxnRequest => newTxnRequest({ compare, success, failure });
