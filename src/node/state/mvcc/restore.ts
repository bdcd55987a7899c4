/**
 * Builds the index from what the backend has, and tells the leases which keys they have. Pure.
 * Source: etcd `server/mvcc/kvstore.go` (restore).
 */
import { readFinished, readScheduled } from "./compaction.ts";
import type { KeyStore } from "./key-store.ts";
import { indexedFields } from "./key-value.ts";

/** A slice of this many revisions takes a few milliseconds. */
const SLICE_REVISIONS = 2000;

/** Fills a new store from its backend. Source: etcd `server/mvcc/kvstore.go` (restore). */
export function* restore(store: KeyStore): Generator<void, void, void> {
  const { backend, index, leases } = store;
  const leaseOf = new Map<string, bigint>();
  let read = 0;
  for (const { main, sub, isTombstone, value } of backend.revisions(1)) {
    const { key, createRevision, version, lease } = indexedFields(value);
    index.restore(key, main, sub, isTombstone, createRevision, version);
    if (lease !== 0n && !isTombstone) leaseOf.set(key, lease);
    else if (leaseOf.size > 0) leaseOf.delete(key);
    store.revision = Math.max(store.revision, main);
    read += 1;
    if (read % SLICE_REVISIONS === 0) yield;
  }
  // The newest revisions may have been tombstones that a compaction has removed.
  const scheduled = readScheduled(backend);
  store.revision = Math.max(store.revision, readFinished(backend), scheduled);
  store.compactRevision = Math.max(readFinished(backend), scheduled);
  for (const [key, lease] of leaseOf) if (leases.exists(lease)) leases.attach(lease, key);
}
