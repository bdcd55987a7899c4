/** Short builders for v3 requests. Keys and values are latin1 strings. */
import {
  create,
  type DescMessage,
  type Message,
  type MessageInitShape,
  type UnknownEnum,
} from "@bufbuild/protobuf";
import {
  type Compare,
  CompareSchema,
  type DeleteRangeRequest,
  DeleteRangeRequestSchema,
  type PutRequest,
  PutRequestSchema,
  type RangeRequest,
  RangeRequestSchema,
  type RequestOp,
  RequestOpSchema,
  type TxnRequest,
  TxnRequestSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { encodeLatin1 } from "#lib/bytes/latin1.ts";

/** Any of a message's fields. */
export type Fields<S extends DescMessage> = Exclude<MessageInitShape<S>, Message>;

/** Lets any number stand for an enum value, as on the wire. */
export const unknownEnum = (value: number): UnknownEnum => value as UnknownEnum;

export const buildRange = (
  key: string,
  rangeEnd = "",
  more: Fields<typeof RangeRequestSchema> = {},
): RangeRequest =>
  create(RangeRequestSchema, { ...more, key: encodeLatin1(key), rangeEnd: encodeLatin1(rangeEnd) });

export const buildPut = (key: string, value = "", more: Fields<typeof PutRequestSchema> = {}): PutRequest =>
  create(PutRequestSchema, { ...more, key: encodeLatin1(key), value: encodeLatin1(value) });

export const buildDelete = (
  key: string,
  rangeEnd = "",
  more: Fields<typeof DeleteRangeRequestSchema> = {},
): DeleteRangeRequest =>
  create(DeleteRangeRequestSchema, { ...more, key: encodeLatin1(key), rangeEnd: encodeLatin1(rangeEnd) });

export const buildCompare = (key: string, more: Fields<typeof CompareSchema>, rangeEnd = ""): Compare =>
  create(CompareSchema, { ...more, key: encodeLatin1(key), rangeEnd: encodeLatin1(rangeEnd) });

export const rangeOp = (...args: Parameters<typeof buildRange>): RequestOp =>
  create(RequestOpSchema, { request: { case: "requestRange", value: buildRange(...args) } });
export const putOp = (...args: Parameters<typeof buildPut>): RequestOp =>
  create(RequestOpSchema, { request: { case: "requestPut", value: buildPut(...args) } });
export const deleteOp = (...args: Parameters<typeof buildDelete>): RequestOp =>
  create(RequestOpSchema, { request: { case: "requestDeleteRange", value: buildDelete(...args) } });
export const txnOp = (requestTxn: TxnRequest): RequestOp =>
  create(RequestOpSchema, { request: { case: "requestTxn", value: requestTxn } });

/** By default the transaction has no conditions, so `success` runs. */
export const buildTxn = (
  success: readonly RequestOp[],
  compare: readonly Compare[] = [],
  failure: readonly RequestOp[] = [],
): TxnRequest =>
  create(TxnRequestSchema, { compare: [...compare], success: [...success], failure: [...failure] });
