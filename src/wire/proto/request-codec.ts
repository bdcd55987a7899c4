/**
 * Encodes and decodes v2 requests (etcdserverpb.Request, proto2). Like etcd 3.4 and 3.5, the encoder writes every
 * field, except that `prevExist` and `refresh` may be unset. Pure.
 */

import type { Request, RequestMethod } from "./request.ts";
import { Slab } from "./slab.ts";
import { Reader, Writer } from "./wire.ts";

const METHODS: readonly string[] = ["GET", "PUT", "POST", "DELETE", "QGET", "SYNC"] satisfies RequestMethod[];

const writer = new Writer();

/** Blocks are large because a log holds many thousands of requests. */
const slab = new Slab(64 * 1024);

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

/** Absent fields are zero, empty or unset. @throws RefusedError malformed_message */
export function decodeRequest(bytes: Uint8Array): Request {
  const reader = new Reader(bytes, "v2 request");
  let id = 0n;
  let method = "";
  let path = "";
  let val = "";
  let dir = false;
  let prevValue = "";
  let prevIndex = 0;
  let prevExist: boolean | undefined;
  let expiration = 0n;
  let wait = false;
  let since = 0;
  let recursive = false;
  let sorted = false;
  let quorum = false;
  let time = 0n;
  let stream = false;
  let refresh: boolean | undefined;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        id = reader.uint64();
        break;
      case 2:
        method = reader.wellFormed();
        break;
      case 3:
        path = reader.wellFormed();
        break;
      case 4:
        val = reader.wellFormed();
        break;
      case 5:
        dir = reader.bool();
        break;
      case 6:
        prevValue = reader.wellFormed();
        break;
      case 7:
        prevIndex = reader.uint();
        break;
      case 8:
        prevExist = reader.bool();
        break;
      case 9:
        expiration = reader.int64();
        break;
      case 10:
        wait = reader.bool();
        break;
      case 11:
        since = reader.uint();
        break;
      case 12:
        recursive = reader.bool();
        break;
      case 13:
        sorted = reader.bool();
        break;
      case 14:
        quorum = reader.bool();
        break;
      case 15:
        time = reader.int64();
        break;
      case 16:
        stream = reader.bool();
        break;
      case 17:
        refresh = reader.bool();
        break;
      default:
        reader.skip();
    }
  }
  if (!isMethod(method)) throw reader.refused(`unknown method ${JSON.stringify(method)}`);
  return {
    id,
    method,
    path,
    val,
    dir,
    prevValue,
    prevIndex,
    prevExist,
    expiration,
    wait,
    since,
    recursive,
    sorted,
    quorum,
    time,
    stream,
    refresh,
  };
}

const isMethod = (text: string): text is RequestMethod => METHODS.includes(text);
