/** The formats of responses with keys and values. With `--hex`, the simple format prints bytes as `\x66\x6f\x6f`. */

import { decodeRawText } from "#lib/bytes/raw-text.ts";
import { toGoJsonString } from "#lib/go/json.ts";
import { EventType, type KeyValue } from "#wire/proto/gen/kv.ts";
import { KV, type RangeResponse, type ResponseOp, Watch } from "#wire/proto/gen/rpc.ts";
import { decoded, type Encoded } from "#wire/proto/wire.ts";
import { bytesField, type FieldLine, field, headerFields, idField } from "./fields.ts";
import { type Formats, responseFormats } from "./formats.ts";
import { jsonList, jsonMessage, jsonObject } from "./json.ts";
import type { OutputStyle } from "./output-style.ts";

type Pair = KeyValue | Encoded | undefined;

export const GET = responseFormats(KV.Range, {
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

export const PUT = responseFormats(KV.Put, {
  simple: ({ prevKv }, style) => `OK\n${formatPair(prevKv, style)}`,
  fields: (response) => [...headerFields(response), ...pairFields(response.prevKv, "Prev")],
});

export const DEL = responseFormats(KV.DeleteRange, {
  simple: ({ deleted, prevKvs }, style) =>
    `${deleted}\n${prevKvs.map((kv) => formatPair(kv, style)).join("")}`,
  fields: (response) => [
    ...headerFields(response),
    field("Deleted", response.deleted),
    ...response.prevKvs.flatMap((kv) => pairFields(kv, "Prev")),
  ],
});

export const TXN = responseFormats(KV.Txn, {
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

export const WATCH = responseFormats(Watch.Watch, {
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
      Header: jsonMessage("etcdserverpb.ResponseHeader", response.header ?? {}),
      Events: jsonList(response.events.map((event) => jsonMessage("mvccpb.Event", event))),
      CompactRevision: response.compactRevision,
      Canceled: response.canceled,
      Created: response.created,
      ...(outputVersion === "3.7" && { CancelReason: toGoJsonString(response.cancelReason) }),
    }),
});

export const getEventName = (type: EventType): string => (type === EventType.delete ? "DELETE" : "PUT");

/**
 * Formats the response to one operation of a transaction. Returns undefined for a nested transaction, which `txn` never
 * sends.
 */
function formatPart<T>(
  { responseRange, responsePut, responseDeleteRange }: ResponseOp,
  format: <R>(formats: Formats<R>, part: R) => T,
): T | undefined {
  if (responseRange !== undefined) return format(GET, responseRange);
  if (responsePut !== undefined) return format(PUT, responsePut);
  return responseDeleteRange && format(DEL, responseDeleteRange);
}

function formatPair(
  given: Pair,
  { hex }: OutputStyle,
  parts: readonly ("key" | "value")[] = ["key", "value"],
): string {
  const kv = decoded(given);
  return kv === undefined
    ? ""
    : parts.map((part) => `${(hex ? toHexEscapes : decodeRawText)(kv[part])}\n`).join("");
}

const toHexEscapes = (bytes: Uint8Array): string =>
  Buffer.from(bytes).toString("hex").replaceAll(/../g, "\\x$&");

function pairFields(given: Pair, prefix = ""): FieldLine[] {
  const kv = decoded(given);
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
