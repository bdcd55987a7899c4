/** Builds the bytes that attacks send. */

import type { MessageInitShape } from "@bufbuild/protobuf";
import { encode } from "dns-packet";
import { STREAMS_PER_CONNECTION_MAX } from "#discovery/config/limits.ts";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { Setting } from "#etcd-api/server/http2/http2.ts";
import { FORM } from "#test/support/lab/rig/http.ts";
import {
  data,
  HELLO,
  headers,
  httpHeaders,
  message,
  settings,
} from "#test/unit/etcd-api/server/support/frames.ts";

/** After these HTTP/2 settings, the server may not send the body of any response. */
export const NO_WINDOW = settings([Setting.initialWindowSize, 0]);

/** Returns the start of an HTTP/2 connection on which the responses to these frames stay unread. */
export const encodeUnread = (...frames: readonly Buffer[]): Buffer =>
  Buffer.concat([HELLO, NO_WINDOW, ...frames]);

/** The frames of `count` gRPC calls with the same message, on streams `firstId`, `firstId + 2` and so on. */
export function encodeGrpcCalls(count: number, method: string, payload: Uint8Array, firstId = 1): Buffer {
  const list = httpHeaders("POST", `/etcdserverpb.${method}`, "content-type", "application/grpc");
  const isUnary = method !== "Watch/Watch";
  const ids = Array.from({ length: count }, (_, at) => at * 2 + firstId);
  return Buffer.concat(ids.flatMap((id) => [headers(id, list), data(id, message(payload), isUnary)]));
}

/** Returns as many requests as the service allows on one HTTP/2 connection. */
export function encodeGets(path: string): Buffer {
  const list = httpHeaders("GET", path);
  return Buffer.concat(
    Array.from({ length: STREAMS_PER_CONNECTION_MAX }, (_, at) => headers(2 * at + 1, list, true)),
  );
}

export function toFolderRange(folder: string): { key: Buffer; rangeEnd: Buffer } {
  return { key: Buffer.from(`${folder}/`), rangeEnd: Buffer.from(`${folder}0`) };
}

export const toMembersRange = (token = ""): ReturnType<typeof toFolderRange> =>
  toFolderRange(`/_etcd/registry/${token}/members`);

export function encodeWatch(fields: MessageInitShape<typeof rpc.WatchCreateRequestSchema>): Uint8Array {
  return encodeMessage(rpc.WatchRequestSchema, { requestUnion: { case: "createRequest", value: fields } });
}

export function encodeWatchCalls(
  count: number,
  fields: MessageInitShape<typeof rpc.WatchCreateRequestSchema>,
): Buffer {
  return encodeGrpcCalls(count, "Watch/Watch", encodeWatch(fields));
}

/** @param route Such as `GET /about`. The default type of a body is a form. */
export function buildHttpRequest(
  route: string,
  body: string | Uint8Array,
  fields: Readonly<Record<string, string>>,
): Buffer {
  const bytes = Buffer.from(body);
  const described = { ...FORM, "Content-Length": bytes.length };
  const all = { Host: "localhost", ...(bytes.length > 0 && described), ...fields };
  const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}\r\n`);
  return Buffer.concat([Buffer.from(`${route} HTTP/1.1\r\n${lines.join("")}\r\n`), bytes]);
}

export function buildSrvQuery(domain: string, id: number): Buffer {
  const name = `_etcd-server._tcp.${domain}`;
  return encode({ type: "query", id, questions: [{ type: "SRV", name }] });
}

export const LONG_DOMAIN = `${`${"d".repeat(56)}.`.repeat(4)}test`;

/** The most peer URLs that a member may have on a private service, and on a public one. */
export const URL_COUNTS = [16, 4] as const;

/** Returns a registration with a long name and long peer URLs, which takes 500 bytes for each URL. */
export function formatLargeMember(member: number, urlCount: number = URL_COUNTS[0]): string {
  const name = `m${member}`.padEnd(250, "n");
  const urls = Array.from({ length: urlCount }, (_, at) => `http://m${member}u${at}.${LONG_DOMAIN}:2380`);
  return urls.map((url) => `${name}=${url}`).join(",");
}
