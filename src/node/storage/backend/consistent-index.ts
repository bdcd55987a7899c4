/**
 * Which entry of raft's log a backend holds the effects of, as etcd keeps it: two items in the bucket `meta`. Pure.
 * Source: etcd `server/etcdserver/cindex/cindex.go`.
 */
import type { Backend } from "./backend.ts";
import { uint64Of } from "./revision-key.ts";

export const CONSISTENT_INDEX = "consistent_index";
export const TERM = "term";

/** What an item says; 0 where it is missing. */
export const consistentIndexIn = (item: Uint8Array | undefined): number =>
  item?.length === 8 ? uint64Of(item) : 0;

export function readConsistentIndex(backend: Pick<Backend, "get">): {
  readonly index: number;
  readonly term: number;
} {
  return {
    index: consistentIndexIn(backend.get("meta", CONSISTENT_INDEX)),
    term: consistentIndexIn(backend.get("meta", TERM)),
  };
}
