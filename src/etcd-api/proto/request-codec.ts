/**
 * Encodes and decodes v2 requests (etcdserverpb.Request, proto2). Like etcd 3.4 and 3.5, the encoder writes every
 * field, except that `prevExist` and `refresh` may be unset. Pure.
 */

import { isFieldSet } from "@bufbuild/protobuf";
import { encodeRawText } from "#lib/bytes/raw-text.ts";
import { utf8Decode } from "#lib/bytes/utf8.ts";
import { RefusedError } from "#lib/errors.ts";
import { decodeMessage, encodeMessage, toNumber } from "./codec.ts";
import { RequestSchema } from "./gen/v2_pb.ts";
import type { Request, RequestMethod } from "./request.ts";

const METHODS: readonly RequestMethod[] = ["GET", "PUT", "POST", "DELETE", "QGET", "SYNC"];

/** Encodes a request. Its times wrap to 64 bits, as they do in Go. */
export function encodeRequest({ id, prevExist, refresh, ...request }: Request): Uint8Array {
  return encodeMessage(RequestSchema, {
    ...request,
    ID: id,
    prevIndex: BigInt(request.prevIndex),
    since: BigInt(request.since),
    expiration: BigInt.asIntN(64, request.expiration),
    time: BigInt.asIntN(64, request.time),
    ...(prevExist === undefined ? {} : { prevExist }),
    ...(refresh === undefined ? {} : { refresh }),
  });
}

/** Decodes a request. Absent fields are zero, empty or unset. @throws RefusedError malformed_message */
export function decodeRequest(bytes: Uint8Array): Request {
  const message = decodeMessage(RequestSchema, bytes);
  const method = METHODS.find((known) => known === message.method);
  if (method === undefined) {
    const name = JSON.stringify(replaceInvalid(message.method));
    throw new RefusedError("malformed_message", `malformed v2 request: unknown method ${name}`);
  }
  return {
    id: message.ID,
    method,
    path: replaceInvalid(message.path),
    val: replaceInvalid(message.val),
    dir: message.dir,
    prevValue: replaceInvalid(message.prevValue),
    prevIndex: toNumber(message.prevIndex),
    prevExist: isFieldSet(message, RequestSchema.field.prevExist) ? message.prevExist : undefined,
    expiration: message.expiration,
    wait: message.wait,
    since: toNumber(message.since),
    recursive: message.recursive,
    sorted: message.sorted,
    quorum: message.quorum,
    time: message.time,
    stream: message.stream,
    refresh: isFieldSet(message, RequestSchema.field.refresh) ? message.refresh : undefined,
  };
}

/** Replaces invalid UTF-8 with U+FFFD. `decodeMessage` preserves it, but the v2 store is saved as JSON, which cannot. */
const replaceInvalid = (text: string): string =>
  text.isWellFormed() ? text : utf8Decode(encodeRawText(text));
