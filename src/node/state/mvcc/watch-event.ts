/** What watches are told, encoded once for all who see it. Pure. Source: etcd `api/etcdserverpb/rpc.proto`, `mvccpb/kv.proto`. */
import { must } from "../../../lib/assert.ts";
import { EventType, newKeyValue, writeEvent } from "../../../wire/proto/gen/kv.ts";
import { emptyWriter } from "../../../wire/proto/wire.ts";
import type { Change } from "./key-store.ts";
import { keyOf } from "./key-value.ts";

/** Of WatchResponse.events. */
const EVENTS_FIELD = 11;
/** A batch that has as many bytes takes no further revision. */
export const BATCH_BYTES: number = 1024 * 1024;
/** etcd's watchBatchMaxRevs: a batch takes no more revisions. */
export const BATCH_REVISIONS = 1000;

export interface WatchEvent {
  readonly modRevision: number;
  /** As a field of WatchResponse: its tag, its length, the mvccpb.Event. */
  readonly field: Uint8Array;
}

/** @param previous What the key was before, as it is stored, where that is asked for and there is anything. */
export function watchEvent(
  { main, isTombstone, stored }: Change,
  previous: Uint8Array | undefined,
): WatchEvent {
  const writer = emptyWriter();
  const body = writer.begin(EVENTS_FIELD);
  writeEvent(writer, {
    type: isTombstone ? EventType.delete : EventType.put,
    kv: isTombstone ? newKeyValue({ key: keyOf(stored), modRevision: main }) : { encoded: stored },
    prevKv: previous === undefined ? undefined : { encoded: previous },
  });
  writer.end(body);
  return { modRevision: main, field: writer.finish() };
}

/** What goes into one WatchResponse; shared by all who watch the same. */
export class WatchBatch {
  /** Of the store when it was sent: the revision of the header. */
  readonly revision: number;
  /** One or more, in order; all events of a revision are in the same batch. */
  readonly events: readonly WatchEvent[];
  #fields: Uint8Array | undefined;

  constructor(revision: number, events: readonly WatchEvent[]) {
    this.revision = revision;
    this.events = events;
  }

  /** All events, as the fields of a WatchResponse. */
  get fields(): Uint8Array {
    this.#fields ??= joined(this.events);
    return this.#fields;
  }

  /** Of the first event. */
  get firstRevision(): number {
    return must(this.events[0], () => "a batch has no events").modRevision;
  }

  /** Without what is older than `revision`; undefined if nothing is left. */
  from(revision: number): WatchBatch | undefined {
    if (this.firstRevision >= revision) return this;
    const events = this.events.filter(({ modRevision }) => modRevision >= revision);
    return events.length === 0 ? undefined : new WatchBatch(this.revision, events);
  }
}

/** The events in batches of a bounded size, however many there are; a revision is never cut. */
export function batchesOf(revision: number, events: readonly WatchEvent[]): readonly WatchBatch[] {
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

function joined(events: readonly WatchEvent[]): Uint8Array {
  const [first] = events;
  if (first !== undefined && events.length === 1) return first.field;
  const fields = new Uint8Array(events.reduce((length, { field }) => length + field.length, 0));
  let at = 0;
  for (const { field } of events) {
    fields.set(field, at);
    at += field.length;
  }
  return fields;
}
