/**
 * The database of a member restored from a snapshot. Only the membership and the log position change. Pure.
 * Source: etcd `etcdutl/snapshot/v3_snapshot.go` (saveDB, modifyLatestRevision),
 * `server/etcdserver/api/membership/store.go` (TrimMembershipFromBackend).
 */

import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import { LeaseSchema } from "#etcd-api/proto/gen/lease_pb.ts";
import { decodeLatin1, encodeLatin1 } from "#lib/bytes/latin1.ts";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import type { BboltDatabase } from "../bbolt/database.ts";
import type { BboltBucket, BboltItem } from "../bbolt/writer.ts";
import { BUCKETS } from "./backend.ts";
import { CONSISTENT_INDEX, TERM } from "./consistent-index.ts";
import { decodeRevisionKey, encodeRevisionKey, encodeUint64, SCHEDULED_COMPACTION } from "./revision-key.ts";

export interface RestoreOptions {
  /** The index of the last bootstrap entry in the new log. */
  readonly index: number;
  readonly term: number;
  /** Items of the bucket `members`. */
  readonly members: readonly BboltItem[];
  /** Item `confState` of `meta`, as JSON. */
  readonly confState: string;
  /**
   * If set, this becomes both the current and the compact revision. Clients that saw revisions newer than the snapshot
   * then get a compaction error, instead of missing changes silently.
   */
  readonly bumpTo: number | undefined;
  /** Drops all alarms. They name members of the old cluster, and would block the new cluster's writes. */
  readonly clearsAlarms?: boolean;
  /**
   * Drops the cluster version, any downgrade and the storage version, so that the new member's release decides on them.
   * etcd 3.6 does not start with those of 3.7, although the schemas of both add nothing else to that of 3.5.
   */
  readonly clearsVersions?: boolean;
  /** Buckets that take the place of the snapshot's, by name. */
  readonly buckets?: Readonly<Record<string, readonly BboltItem[]>> | undefined;
  /** If set, every lease gets this time to live. */
  readonly leaseTtlSeconds?: number | undefined;
  /**
   * Given an encoded KeyValue, returns true to leave that revision out. Only use it with `bumpTo`, which hides the gaps
   * in the history.
   */
  readonly omitsRevision?: ((stored: Uint8Array) => boolean) | undefined;
}

/** Returns the input for `layOutFile`. @throws RefusedError bbolt_damaged */
export function buildRestoredBuckets(from: BboltDatabase, options: RestoreOptions): BboltBucket[] {
  const { leaseTtlSeconds } = options;
  const replaced: Readonly<Record<string, readonly BboltItem[]>> = {
    ...options.buckets,
    members: options.members,
    members_removed: [],
    meta: buildMetaItems(from, options),
    ...(options.clearsAlarms === true && { alarm: [] }),
    ...(options.clearsVersions === true && { cluster: [] }),
    ...(leaseTtlSeconds !== undefined && { lease: extendLeases(from, leaseTtlSeconds) }),
  };
  const names = new Set([...from.listBuckets(), ...BUCKETS, "key"]);
  return [...names].map((name) => {
    const items = replaced[name]?.toSorted((a, b) => Buffer.compare(a.key, b.key));
    if (items !== undefined) return { name, items: () => items };
    if (name === "key" && (options.bumpTo ?? options.omitsRevision) !== undefined)
      return { name, items: () => readRevisionsWithBump(from, options) };
    return { name, items: () => from.items(name) };
  });
}

function buildMetaItems(
  from: BboltDatabase,
  { index, term, confState, bumpTo, clearsVersions }: RestoreOptions,
): BboltItem[] {
  const meta = new Map([...from.items("meta")].map(({ key, value }) => [decodeLatin1(key), value]));
  meta.set(CONSISTENT_INDEX, encodeUint64(index));
  meta.set(TERM, encodeUint64(term));
  meta.set("confState", utf8Encode(confState));
  const storageVersion = decodeLatin1(meta.get("storageVersion") ?? new Uint8Array(0));
  if (clearsVersions === true && /^3\.[67]\./.test(storageVersion)) meta.delete("storageVersion");
  if (bumpTo !== undefined) meta.set(SCHEDULED_COMPACTION, encodeRevisionKey(bumpTo, 0, false));
  return [...meta].map(([key, value]) => ({ key: encodeLatin1(key), value }));
}

function extendLeases(from: BboltDatabase, ttl: number): BboltItem[] {
  return Array.from(from.items("lease"), ({ key, value }) => ({
    key,
    value: encodeMessage(LeaseSchema, { ID: decodeMessage(LeaseSchema, value).ID, TTL: BigInt(ttl) }),
  }));
}

/**
 * Yields the revisions to keep. Like etcd, it bumps the revision by adding one without key and value, which the
 * compaction later removes.
 */
function* readRevisionsWithBump(
  from: BboltDatabase,
  { bumpTo, omitsRevision }: RestoreOptions,
): Generator<BboltItem> {
  for (const item of from.items("key")) if (omitsRevision?.(item.value) !== true) yield item;
  if (bumpTo !== undefined) yield { key: encodeRevisionKey(bumpTo, 0, false), value: new Uint8Array(0) };
}

/** Returns the newest revision, or 0 if the database has none. @throws RefusedError bbolt_damaged, revision_key */
export function readLatestRevision(database: BboltDatabase): number {
  const latest = database.findLastKey("key");
  return latest === undefined ? 0 : decodeRevisionKey(latest).main;
}
