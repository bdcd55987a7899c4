/** Decodes clients' requests, and rejects those that would become far more objects than any real request. */

import type { DescMessage, MessageShape } from "@bufbuild/protobuf";
import { decodeMessage } from "#etcd-api/proto/codec.ts";
import { type TxnRequest } from "#etcd-api/proto/gen/rpc_pb.ts";
import { decodeTxnRequest } from "#etcd-api/proto/kv/kv-decoders.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { Reader } from "#etcd-api/proto/wire.ts";
import { PEER_URLS_MAX } from "../peer-urls.ts";

/** A real request has a few fields. But it may repeat them, and the library would take long to decode a million. */
const FIELDS_MAX = 1024;

/** All levels together may have this many times `--max-txn-ops` conditions and operations. */
const NESTING_FACTOR = 128;

/** @throws RpcError requestTooLarge; RefusedError malformed_message */
export function decodeRequest<S extends DescMessage>(schema: S, bytes: Uint8Array): MessageShape<S> {
  let fields = 0;
  return decodeMessage(schema, bytes, () => {
    fields += 1;
    if (fields > FIELDS_MAX) throw RPC_ERRORS.requestTooLarge;
  });
}

/**
 * Decodes a transaction, unless it has too many parts. `--max-txn-ops` is not enough, because it limits each level
 * separately and is checked after decoding, when a 2 MB request may already have become a million objects.
 * @throws RpcError tooManyOps; RefusedError malformed_message
 */
export function decodeBoundedTxn(bytes: Uint8Array, maxTxnOps: number): TxnRequest {
  let parts = 0;
  return decodeTxnRequest(bytes, () => {
    parts += 1;
    if (parts > maxTxnOps * NESTING_FACTOR) throw RPC_ERRORS.tooManyOps;
  });
}

/**
 * Decodes a request with peer URLs. It counts them first, because each becomes a string.
 * @throws RpcError memberBadUrls; RefusedError malformed_message
 */
export function decodeMemberRequest<S extends DescMessage>(schema: S, bytes: Uint8Array): MessageShape<S> {
  const field = schema.field["peerURLs"]?.number;
  let urls = 0;
  for (const reader = new Reader(bytes, schema.name); reader.next(); reader.skip()) {
    if (reader.field === field) urls += 1;
    if (urls > PEER_URLS_MAX) throw RPC_ERRORS.memberBadUrls;
  }
  return decodeRequest(schema, bytes);
}
