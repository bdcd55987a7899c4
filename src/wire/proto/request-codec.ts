/**
 * Encodes and decodes v2 requests (etcdserverpb.Request, proto2). Like etcd 3.4 and 3.5, the encoder writes every
 * field, except that `prevExist` and `refresh` may be unset. Pure.
 */

import { EMPTY_REQUEST, type Request, type RequestMethod } from "./request.ts";
import { Slab } from "./slab.ts";
import { Reader, Writer } from "./wire.ts";

const METHODS: readonly string[] = ["GET", "PUT", "POST", "DELETE", "QGET", "SYNC"] satisfies RequestMethod[];

const writer = new Writer();

/** Blocks are large because a log holds many thousands of requests. */
const slab = new Slab(64 * 1024);

/** Encodes a request. The result shares its buffer with other requests, and keeps that whole buffer alive. */
export function encodeRequest(request: Request): Uint8Array {
  writer.uint64(1, request.id);
  writer.string(2, request.method);
  writer.string(3, request.path);
  writer.string(4, request.val);
  writer.bool(5, request.dir);
  writer.string(6, request.prevValue);
  writer.uint(7, request.prevIndex);
  if (request.prevExist !== undefined) writer.bool(8, request.prevExist);
  writer.uint64(9, request.expiration);
  writer.bool(10, request.wait);
  writer.uint(11, request.since);
  writer.bool(12, request.recursive);
  writer.bool(13, request.sorted);
  writer.bool(14, request.quorum);
  writer.uint64(15, request.time);
  writer.bool(16, request.stream);
  if (request.refresh !== undefined) writer.bool(17, request.refresh);
  return slab.copy(writer.view());
}

/** Decodes a request. Absent fields are zero, empty or unset. @throws RefusedError malformed_message */
export function decodeRequest(bytes: Uint8Array): Request {
  const reader = new Reader(bytes, "v2 request");
  const request = { ...BLANK };
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        request.id = reader.uint64();
        break;
      case 2:
        request.method = reader.wellFormed();
        break;
      case 3:
        request.path = reader.wellFormed();
        break;
      case 4:
        request.val = reader.wellFormed();
        break;
      case 5:
        request.dir = reader.bool();
        break;
      case 6:
        request.prevValue = reader.wellFormed();
        break;
      case 7:
        request.prevIndex = reader.uint();
        break;
      case 8:
        request.prevExist = reader.bool();
        break;
      case 9:
        request.expiration = reader.int64();
        break;
      case 10:
        request.wait = reader.bool();
        break;
      case 11:
        request.since = reader.uint();
        break;
      case 12:
        request.recursive = reader.bool();
        break;
      case 13:
        request.sorted = reader.bool();
        break;
      case 14:
        request.quorum = reader.bool();
        break;
      case 15:
        request.time = reader.int64();
        break;
      case 16:
        request.stream = reader.bool();
        break;
      case 17:
        request.refresh = reader.bool();
        break;
      default:
        reader.skip();
    }
  }
  if (!isRequest(request)) throw reader.createError(`unknown method ${JSON.stringify(request.method)}`);
  return request;
}

const BLANK = { id: 0n, method: "", path: "", ...EMPTY_REQUEST };

const isRequest = (request: typeof BLANK): request is Request => METHODS.includes(request.method);
