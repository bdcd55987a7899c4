/**
 * The last Raft entry applied to a backend. Like etcd, we store it as two items in the bucket `meta`. Pure.
 * Source: etcd `server/etcdserver/cindex/cindex.go`.
 */

import { encodeLatin1 } from "#lib/bytes/latin1.ts";
import type { Backend } from "./backend.ts";
import { decodeUint64 } from "./revision-key.ts";

/** The keys of the two items. Each value is a 64-bit big-endian integer. */
export const CONSISTENT_INDEX = "consistent_index";
export const TERM = "term";

/** Decodes either item. A missing item means 0. */
const decodeItem = (item: Uint8Array | undefined): number => (item?.length === 8 ? decodeUint64(item) : 0);

/** Reads the index and the term, which are 0 if they were never committed. etcd 3.4 does not store the term. */
export function readConsistentIndex(backend: Pick<Backend, "get">): {
  readonly index: number;
  readonly term: number;
} {
  return {
    index: decodeItem(backend.get("meta", CONSISTENT_INDEX)),
    term: decodeItem(backend.get("meta", TERM)),
  };
}

/** Reads the index from a stopped member's file, in either format. */
export function readFileConsistentIndex(file: {
  get(bucket: "meta", key: Uint8Array): Uint8Array | undefined;
}): number {
  return decodeItem(file.get("meta", encodeLatin1(CONSISTENT_INDEX)));
}
