/**
 * The database of a member that begins from a saved one: who its cluster is, and where it stands in the log, are new; all
 * else is as it was. Pure. Source: etcd `etcdutl/snapshot/v3_snapshot.go` (saveDB, modifyLatestRevision),
 * `server/etcdserver/api/membership/store.go` (TrimMembershipFromBackend).
 */

import { bytesOfLatin1, latin1Of } from "../../../lib/latin1.ts";
import { utf8Encode } from "../../../lib/utf8.ts";
import type { BboltDatabase } from "../bbolt/database.ts";
import { compareBytes } from "../bbolt/format.ts";
import type { BboltBucket, BboltItem } from "../bbolt/writer.ts";
import { BUCKETS } from "./backend.ts";
import { CONSISTENT_INDEX, TERM } from "./consistent-index.ts";
import { decodeRevisionKey, encodeRevisionKey, uint64Bytes } from "./revision-key.ts";

export interface Restoring {
  /** Of the last entry that the new log begins with. */
  readonly index: number;
  readonly term: number;
  /** Items of the bucket `members`. */
  readonly members: readonly BboltItem[];
  /** Item `confState` of `meta`, as JSON. */
  readonly confState: string;
  /**
   * A revision that is to be the newest, and compacted up to it: so clients that have seen revisions after those of the
   * saved database are told that they have missed something. Undefined: revisions go on from those there are.
   */
  readonly bumpTo: number | undefined;
}

/** For `layOutFile`. @throws RefusedError bbolt_damaged */
export function restoredBuckets(from: BboltDatabase, restoring: Restoring): BboltBucket[] {
  const replaced: Readonly<Record<string, readonly BboltItem[]>> = {
    members: restoring.members,
    members_removed: [],
    meta: metaOf(from, restoring),
  };
  const names = new Set([...from.bucketNames(), ...BUCKETS, "key"]);
  return [...names].map((name) => {
    const items = replaced[name]?.toSorted((a, b) => compareBytes(a.key, b.key));
    if (items !== undefined) return { name, items: () => items };
    if (name === "key") return { name, items: () => bumped(from, restoring.bumpTo) };
    return { name, items: () => from.items(name) };
  });
}

function metaOf(from: BboltDatabase, { index, term, confState, bumpTo }: Restoring): BboltItem[] {
  const meta = new Map([...from.items("meta")].map(({ key, value }) => [latin1Of(key), value]));
  meta.set(CONSISTENT_INDEX, uint64Bytes(index));
  meta.set(TERM, uint64Bytes(term));
  meta.set("confState", utf8Encode(confState));
  if (bumpTo !== undefined) meta.set("scheduledCompactRev", encodeRevisionKey(bumpTo, 0, false));
  return [...meta].map(([key, value]) => ({ key: bytesOfLatin1(key), value }));
}

/** etcd writes a revision without key and value, which the compaction takes away again. */
function* bumped(from: BboltDatabase, bumpTo: number | undefined): Generator<BboltItem> {
  yield* from.items("key");
  if (bumpTo !== undefined) yield { key: encodeRevisionKey(bumpTo, 0, false), value: new Uint8Array(0) };
}

/** The newest revision in a database; 0 where there is none. @throws RefusedError bbolt_damaged, revision_key */
export function latestRevision(database: BboltDatabase): number {
  let latest: Uint8Array | undefined;
  for (const { key } of database.items("key")) latest = key;
  return latest === undefined ? 0 : decodeRevisionKey(latest).main;
}
