import { describe, expect, test } from "vitest";
import {
  BATCH_BYTES,
  BATCH_REVISIONS,
  splitIntoBatches,
  WatchBatch,
  type WatchEvent,
} from "#etcd-core/state/mvcc/watch-event.ts";

const event = (modRevision: number, bytes = 4): WatchEvent => ({
  modRevision,
  field: new Uint8Array(bytes).fill(modRevision),
});

const listRevisions = (batches: readonly WatchBatch[]): number[][] =>
  batches.map(({ events }) => events.map(({ modRevision }) => modRevision));

describe("splitting watch events into batches", () => {
  test("a short list becomes one batch without a copy", () => {
    const events = [event(2), event(2), event(3)];
    const [batch, ...others] = splitIntoBatches(9, events);
    expect(batch?.events).toBe(events);
    expect(batch?.revision).toBe(9);
    expect(others).toEqual([]);
    expect(splitIntoBatches(9, [])).toEqual([]);
  });

  test("a batch ends at the byte limit, but never in the middle of a revision", () => {
    const half = BATCH_BYTES / 2;
    const events = [
      event(2, half),
      event(3, half),
      event(3),
      event(4),
      event(5, BATCH_BYTES),
      event(5),
      event(6),
    ];
    expect(listRevisions(splitIntoBatches(9, events))).toEqual([[2, 3, 3], [4, 5, 5], [6]]);
  });

  test("a batch ends at the revision limit", () => {
    const events = Array.from({ length: BATCH_REVISIONS + 1 }, (_, at) => event(at + 2));
    expect(splitIntoBatches(9, events).map((batch) => batch.events.length)).toEqual([BATCH_REVISIONS, 1]);
  });
});

describe("a watch batch", () => {
  const batch = new WatchBatch(9, [event(2), event(3), event(3)]);

  test("has all its events after the head of each response, and joins them once", () => {
    const fields = [2, 2, 2, 2, 3, 3, 3, 3, 3, 3, 3, 3];
    const first = batch.encodeAfter([Uint8Array.of(7), Uint8Array.of(8)]);
    expect([...first]).toEqual([7, 8, ...fields]);
    expect([...batch.encodeAfter([Uint8Array.of(9)])]).toEqual([9, ...fields]);
    expect(batch.encodeAfter([]).buffer).toBe(first.buffer);
  });

  test("from() returns the same batch, its later events or undefined, depending on the revision", () => {
    expect(batch.from(1)).toBe(batch);
    expect(batch.from(2)).toBe(batch);
    expect(batch.from(3)?.events.length).toBe(2);
    expect(batch.from(4)).toBeUndefined();
  });
});
