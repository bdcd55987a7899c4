/** Watch events, encoded once for all watches. Pure. Source: etcd `api/etcdserverpb/rpc.proto`, `mvccpb/kv.proto`. */

import { Event_EventType } from "#etcd-api/proto/gen/kv_pb.ts";
import { encodeEventField, encodeKeyFields } from "#etcd-api/proto/kv/kv-encoders.ts";
import { must } from "#lib/assert.ts";
import { concatBytes } from "#lib/bytes/bytes.ts";
import type { KeyChange } from "./key-store.ts";

/** Once a batch has reached this size, the next revision starts a new batch. */
export const BATCH_BYTES = 1024 * 1024;
/** The limit on revisions in a batch (etcd's watchBatchMaxRevs). */
export const BATCH_REVISIONS = 1000;

export interface WatchEvent {
  readonly modRevision: number;
  /** The mvccpb.Event, encoded as a field of WatchResponse with tag and length. */
  readonly field: Uint8Array;
}

/**
 * Encodes a change as a watch event.
 * @param previous The encoded previous KeyValue, if it exists and the watch wants it.
 */
export function encodeWatchEvent(
  { key, main, isTombstone, stored }: KeyChange,
  previous: Uint8Array | undefined,
): WatchEvent {
  // A stored tombstone has only the key, whereas its event also has the revision.
  const kv = isTombstone ? encodeKeyFields({ key, created: 0, main, version: 0, lease: 0n }) : stored;
  const type = isTombstone ? Event_EventType.DELETE : Event_EventType.PUT;
  return { modRevision: main, field: encodeEventField(type, kv, previous) };
}

/** The events of one WatchResponse, shared by all watches of a group. */
export class WatchBatch {
  /** The store's revision when the batch is sent, for the response header. */
  readonly revision: number;
  /** At least one event, in order. All events of a revision are in the same batch. */
  readonly events: readonly WatchEvent[];
  /** The encoded length of the events. */
  readonly bytes: number;
  #fields: Uint8Array | undefined;

  constructor(revision: number, events: readonly WatchEvent[]) {
    this.revision = revision;
    this.events = events;
    this.bytes = events.reduce((length, { field }) => length + field.length, 0);
  }

  /** Returns a WatchResponse: the fields in `head`, followed by the events. */
  encodeAfter(head: readonly Uint8Array[]): Uint8Array {
    if (this.#fields !== undefined) return concatBytes([...head, this.#fields]);
    // Most batches go to one watch, so the events are joined in its response, from which the others copy them.
    const response = concatBytes([...head, ...this.events.map(({ field }) => field)]);
    this.#fields = response.subarray(response.length - this.bytes);
    return response;
  }

  get firstRevision(): number {
    return must(this.events[0], () => "a batch has no events").modRevision;
  }

  /** Returns the batch without the events before `revision`, or undefined if no event is left. */
  from(revision: number): WatchBatch | undefined {
    if (this.firstRevision >= revision) return this;
    const events = this.events.filter(({ modRevision }) => modRevision >= revision);
    return events.length === 0 ? undefined : new WatchBatch(this.revision, events);
  }
}

/** Splits events into batches of bounded size, but never within a revision. */
export function splitIntoBatches(revision: number, events: readonly WatchEvent[]): readonly WatchBatch[] {
  const batches: WatchBatch[] = [];
  let first = 0;
  let bytes = 0;
  let revisions = 0;
  let last = -1;
  for (const [at, { modRevision, field }] of events.entries()) {
    if (modRevision !== last) {
      if (bytes >= BATCH_BYTES || revisions === BATCH_REVISIONS) {
        batches.push(new WatchBatch(revision, events.slice(first, at)));
        first = at;
        bytes = 0;
        revisions = 0;
      }
      revisions += 1;
      last = modRevision;
    }
    bytes += field.length;
  }
  if (events.length > 0) batches.push(new WatchBatch(revision, first === 0 ? events : events.slice(first)));
  return batches;
}
