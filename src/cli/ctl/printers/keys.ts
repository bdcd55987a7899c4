/** The formats of responses with keys and values. With `--hex`, the simple format prints bytes as `\x66\x6f\x6f`. */

import { Event_EventType, EventSchema, type KeyValue } from "#etcd-api/proto/gen/kv_pb.ts";
import {
  KV,
  type RangeResponse,
  ResponseHeaderSchema,
  type ResponseOp,
  Watch,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { decodeRawText } from "#lib/bytes/raw-text.ts";
import { toGoJsonString } from "#lib/go/json.ts";
import { bytesField, type FieldLine, field, headerFields, idField } from "./fields.ts";
import { type Formats, responseFormats } from "./formats.ts";
import { jsonList, jsonMessage, jsonObject } from "./json.ts";
import type { OutputStyle } from "./output-style.ts";

export const GET = responseFormats(KV.method.range, {
  simple: ({ kvs }, style) => kvs.map((kv) => formatPair(kv, style)).join(""),
  fields: (response) => [
    ...headerFields(response),
    ...response.kvs.flatMap((kv) => pairFields(kv)),
    field("More", response.more),
    field("Count", response.count),
  ],
});

/** For `get --print-value-only`. */
export const VALUES: Formats<RangeResponse> = {
  simple: ({ kvs }, style) => kvs.map((kv) => formatPair(kv, style, ["value"])).join(""),
};

export const PUT = responseFormats(KV.method.put, {
  simple: ({ prevKv }, style) => `OK\n${formatPair(prevKv, style)}`,
  fields: (response) => [...headerFields(response), ...pairFields(response.prevKv, "Prev")],
});

export const DEL = responseFormats(KV.method.deleteRange, {
  simple: ({ deleted, prevKvs }, style) =>
    `${deleted}\n${prevKvs.map((kv) => formatPair(kv, style)).join("")}`,
  fields: (response) => [
    ...headerFields(response),
    field("Deleted", response.deleted),
    ...response.prevKvs.flatMap((kv) => pairFields(kv, "Prev")),
  ],
});

export const TXN = responseFormats(KV.method.txn, {
  simple({ succeeded, responses }, style) {
    const parts = responses.map((each) => formatPart(each, (formats, part) => formats.simple(part, style)));
    return [succeeded ? "SUCCESS\n" : "FAILURE\n", ...parts].join("\n");
  },
  fields: (response) => [
    ...headerFields(response),
    field("Succeeded", response.succeeded),
    ...response.responses.flatMap(
      (each) => formatPart(each, (formats, part) => formats.fields?.(part)) ?? [],
    ),
  ],
});

export const WATCH = responseFormats(Watch.method.watch, {
  simple: ({ events }, style) =>
    events
      .map(
        ({ type, prevKv, kv }) =>
          `${getEventName(type)}\n${formatPair(prevKv, style)}${formatPair(kv, style)}`,
      )
      .join(""),
  fields: (response) => [
    ...headerFields(response),
    ...response.events.flatMap(({ type, prevKv, kv }) => [
      field("Type", getEventName(type)),
      ...pairFields(prevKv, "Prev"),
      ...pairFields(kv),
    ]),
  ],
  json: (response, { outputVersion }) =>
    jsonObject({
      Header: jsonMessage(ResponseHeaderSchema, response.header),
      Events: jsonList(response.events.map((event) => jsonMessage(EventSchema, event))),
      CompactRevision: response.compactRevision,
      Canceled: response.canceled,
      Created: response.created,
      ...(outputVersion === "3.7" && { CancelReason: toGoJsonString(response.cancelReason) }),
    }),
});

export const getEventName = (type: Event_EventType): string =>
  type === Event_EventType.DELETE ? "DELETE" : "PUT";

/**
 * Formats the response to one operation of a transaction. Returns undefined for a nested transaction, which `txn` never
 * sends.
 */
function formatPart<T>(
  { response }: ResponseOp,
  format: <R>(formats: Formats<R>, part: R) => T,
): T | undefined {
  if (response.case === "responseRange") return format(GET, response.value);
  if (response.case === "responsePut") return format(PUT, response.value);
  return response.case === "responseDeleteRange" ? format(DEL, response.value) : undefined;
}

function formatPair(
  kv: KeyValue | undefined,
  { hex }: OutputStyle,
  parts: readonly ("key" | "value")[] = ["key", "value"],
): string {
  return kv === undefined
    ? ""
    : parts.map((part) => `${(hex ? toHexEscapes : decodeRawText)(kv[part])}\n`).join("");
}

const toHexEscapes = (bytes: Uint8Array): string => bytes.toHex().replaceAll(/../g, "\\x$&");

function pairFields(kv: KeyValue | undefined, prefix = ""): FieldLine[] {
  if (kv === undefined) return [];
  return [
    bytesField(`${prefix}Key`, kv.key),
    field(`${prefix}CreateRevision`, kv.createRevision),
    field(`${prefix}ModRevision`, kv.modRevision),
    field(`${prefix}Version`, kv.version),
    bytesField(`${prefix}Value`, kv.value),
    idField(`${prefix}Lease`, kv.lease, 16),
  ];
}
