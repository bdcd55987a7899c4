/** Reads past changes for the watches that catch up. Pure. */

import type { KeyRange } from "#etcd-api/proto/key-range.ts";
import { decodeKeyFields } from "#etcd-api/proto/kv/kv-decoders.ts";
import type { StoredRevision, ValueLifetime } from "#etcd-core/storage/backend.ts";
import { compareRevisions } from "#etcd-core/storage/revision-key.ts";
import type { StepMeter } from "#lib/limits/steps.ts";
import type { KeyHistory } from "./key-history.ts";
import { type KeyChange, type KeyStore, READ_BYTES } from "./key-store.ts";

/** The changes of more keys are always scanned for, because a search of the index is a single step. */
const KEYS_MAX = 1000;
/** One search of the index covers this many revisions. */
const WINDOW_REVISIONS = 8000;
/** Reading one change on its own takes about as long as scanning this many. */
const SCANNED_PER_READ = 8;

/** Implements `KeySpace.readChangesSince`. */
export function* scanChanges(
  { backend }: KeyStore,
  from: number,
  lifetime: ValueLifetime,
): Generator<KeyChange, void, void> {
  for (const revision of backend.revisions(from, lifetime)) yield toChange(revision);
}

/** Implements `KeySpace.readChangesIn`. It takes the changes from the index while they are rare, and then scans. */
export function* readChangesIn(
  store: KeyStore,
  ranges: readonly KeyRange[],
  from: number,
  meter: StepMeter,
): Generator<KeyChange, void, void> {
  let next = from;
  // At the compact revision itself, the index may already have dropped changes that the backend still has.
  while (next > store.compactRevision) {
    const histories = listChangedSince(store, ranges, next, meter);
    if (histories === undefined) break;
    if (histories.length === 0) return;
    next = Math.min(...histories.map((history) => history.mainAt(history.findPositionSince(next))));
    const end = Math.min(next + WINDOW_REVISIONS, store.revision + 1);
    const changes = listRareChanges(histories, next, end);
    if (changes === undefined) break;
    for (const change of changes) {
      meter.add(READ_BYTES);
      // A compaction may have removed it since the search.
      const value = store.backend.getRevision(change.main, change.sub);
      if (value !== undefined) yield toChange({ ...change, value });
    }
    next = end;
  }
  yield* scanChanges(store, next, "borrowed");
}

/** Returns the keys in the ranges that have changed at or after `from`, or undefined if there are too many to search. */
function listChangedSince(
  { index }: KeyStore,
  ranges: readonly KeyRange[],
  from: number,
  meter: StepMeter,
): readonly KeyHistory[] | undefined {
  const changed = new Set<KeyHistory>();
  let visits = 0;
  const visit = (history: KeyHistory): boolean => {
    meter.add();
    if (history.main >= from) changed.add(history);
    visits += 1;
    return visits <= KEYS_MAX;
  };
  for (const { start, end } of ranges) {
    meter.add();
    index.visit(start, end, visit);
    if (visits > KEYS_MAX) return undefined;
  }
  return [...changed];
}

/** Returns the keys' changes from `from` to before `end`, in order, or undefined if a scan would be faster. */
function listRareChanges(
  histories: readonly KeyHistory[],
  from: number,
  end: number,
): readonly Omit<StoredRevision, "value">[] | undefined {
  const changes: Omit<StoredRevision, "value">[] = [];
  for (const history of histories) {
    const endAt = history.findPositionSince(end);
    for (let at = history.findPositionSince(from); at < endAt; at += 1) {
      if (changes.length * SCANNED_PER_READ > end - from) return undefined;
      changes.push({
        main: history.mainAt(at),
        sub: history.subAt(at),
        isTombstone: history.isTombstoneAt(at),
      });
    }
  }
  return changes.toSorted(compareRevisions);
}

function toChange({ main, isTombstone, value }: StoredRevision): KeyChange {
  const { key, created } = decodeKeyFields(value);
  return { key, main, isTombstone, isCreate: !isTombstone && created === main, stored: value };
}
