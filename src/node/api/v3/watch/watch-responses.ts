/** Encodes responses with events. Events are encoded once for all watchers, and copied after each watcher's own header. */

import type { WatchBatch } from "#node/state/mvcc/watch-hub.ts";
import { type ResponseHeader, WATCH_RESPONSE, writeWatchResponse } from "#wire/proto/gen/rpc.ts";
import { emptyWriter } from "#wire/proto/wire.ts";

/** Returns one message with all events of a batch. */
export function eventsResponse(header: ResponseHeader, watchId: number, batch: WatchBatch): Uint8Array {
  return withFields(header, watchId, false, [batch.fields]);
}

/**
 * Splits events into several messages. All except the last are marked as fragments.
 * @param bytesMax Messages are smaller than this, unless they hold a single event.
 */
export function eventsFragments(
  header: ResponseHeader,
  watchId: number,
  batch: WatchBatch,
  bytesMax: number,
): readonly Uint8Array[] {
  const whole = eventsResponse(header, watchId, batch);
  if (whole.length < bytesMax || batch.events.length < 2) return [whole];
  const headBytes = withFields(header, watchId, true, []).length;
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
  return parts.map((fields, at) => withFields(header, watchId, at < parts.length - 1, fields));
}

function withFields(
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
