/** Answers of watches as bytes: what many watch is encoded once, and copied behind a head of each one's own. */

import {
  encodeWatchResponse,
  type ResponseHeader,
  WATCH_RESPONSE,
  writeWatchResponse,
} from "../../../wire/proto/gen/rpc.ts";
import { emptyWriter } from "../../../wire/proto/wire.ts";
import type { WatchBatch } from "../../state/mvcc/watch-hub.ts";

/** For no watch in particular, or for one that is not made. */
export const NO_WATCH_ID = -1;

export function createdAnswer(header: ResponseHeader, watchId: number): Uint8Array {
  return encodeWatchResponse({ ...WATCH_RESPONSE, header, watchId, created: true });
}

/** It is not made. */
export function refusedAnswer(header: ResponseHeader, cancelReason: string): Uint8Array {
  const refused = { watchId: NO_WATCH_ID, created: true, canceled: true };
  return encodeWatchResponse({ ...WATCH_RESPONSE, header, ...refused, cancelReason });
}

export function canceledAnswer(header: ResponseHeader, watchId: number): Uint8Array {
  return encodeWatchResponse({ ...WATCH_RESPONSE, header, watchId, canceled: true });
}

export function compactedAnswer(
  header: ResponseHeader,
  watchId: number,
  compactRevision: number,
): Uint8Array {
  return encodeWatchResponse({ ...WATCH_RESPONSE, header, watchId, canceled: true, compactRevision });
}

export function progressAnswer(header: ResponseHeader, watchId: number): Uint8Array {
  return encodeWatchResponse({ ...WATCH_RESPONSE, header, watchId });
}

export function eventsAnswer(header: ResponseHeader, watchId: number, batch: WatchBatch): Uint8Array {
  return withFields(header, watchId, false, [batch.fields]);
}

/**
 * The same in several messages, all of them but the last one marked: for who has asked for it.
 * @param bytesMax A message of this many bytes is too large, if it has more than one event.
 */
export function eventsFragments(
  header: ResponseHeader,
  watchId: number,
  batch: WatchBatch,
  bytesMax: number,
): readonly Uint8Array[] {
  const whole = eventsAnswer(header, watchId, batch);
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
