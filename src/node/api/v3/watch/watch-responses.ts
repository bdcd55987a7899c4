/** Encodes responses with events. Events are encoded once for all watchers, and copied after each watcher's own header. */

import type { WatchBatch } from "#etcd/state/mvcc/watch-hub.ts";
import { type ResponseHeader, WATCH_RESPONSE, writeWatchResponse } from "#wire/proto/gen/rpc.ts";
import { emptyWriter } from "#wire/proto/wire.ts";

/** Returns one message with all events of a batch. */
export function encodeEventsResponse(header: ResponseHeader, watchId: number, batch: WatchBatch): Uint8Array {
  return encodeWithFields(header, watchId, false, [batch.fields]);
}

/**
 * Splits events into several messages. All except the last are marked as fragments.
 * @param bytesMax Messages are smaller than this, unless they hold a single event.
 */
export function encodeEventFragments(
  header: ResponseHeader,
  watchId: number,
  batch: WatchBatch,
  bytesMax: number,
): readonly Uint8Array[] {
  const whole = encodeEventsResponse(header, watchId, batch);
  if (whole.length < bytesMax || batch.events.length < 2) return [whole];
  const headBytes = encodeWithFields(header, watchId, true, []).length;
  const parts: Uint8Array[][] = [];
  let part: Uint8Array[] = [];
  let bytes = headBytes;
  for (const { field } of batch.events) {
    if (part.length > 0 && bytes + field.length >= bytesMax) {
      parts.push(part);
      part = [];
      bytes = headBytes;
    }
    part.push(field);
    bytes += field.length;
  }
  parts.push(part);
  return parts.map((fields, at) => encodeWithFields(header, watchId, at < parts.length - 1, fields));
}

function encodeWithFields(
  header: ResponseHeader,
  watchId: number,
  fragment: boolean,
  fields: readonly Uint8Array[],
): Uint8Array {
  const writer = emptyWriter();
  writeWatchResponse(writer, { ...WATCH_RESPONSE, header, watchId, fragment });
  for (const field of fields) writer.raw(field);
  return writer.finish();
}
