/**
 * Rewrites a member's data for a new single-member cluster, which `--force-new-cluster` starts. All entries keep their
 * log index, so that the database's consistent index stays valid. Pure. Source: etcd
 * `etcdutl/etcdutl/backup_command.go@v3.5.16` (translateWAL, mustTranslateV2store).
 */

import type { Member } from "#etcd-api/peers/member.ts";
import { encodeMemberContext } from "#etcd-api/peers/member-json.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { decodePayload } from "#etcd-api/proto/payload.ts";
import type { BboltDatabase } from "#etcd-core/bbolt/database.ts";
import type { BboltBucket, BboltItem } from "#etcd-core/bbolt/writer.ts";
import { RaftCluster } from "#etcd-core/cluster/raft-cluster.ts";
import { MEMBERS_KEY, parseAttributesKey, REMOVED_KEY } from "#etcd-core/cluster/store-keys.ts";
import { TreeStore } from "#etcd-core/state/v2store/tree-store.ts";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import { confChangeV1 } from "#raft/conf.ts";
import { type Entry, EntryType, NO_BYTES } from "#raft/message.ts";

/** Turns a change of the members or of their attributes into an empty entry. */
export function translateEntry(entry: Entry): Entry {
  return isKept(entry) ? entry : { ...entry, type: EntryType.normal, data: NO_BYTES };
}

function isKept({ type, data }: Entry): boolean {
  if (type !== EntryType.normal) return false;
  const payload = decodePayload(data);
  if (payload.type === "empty") return true;
  if (payload.type === "v3") return payload.name !== "cluster_member_attr_set";
  const { method, path } = payload.request;
  return method !== "PUT" || parseAttributesKey(path) === undefined;
}

/** Replaces the members in a v2 store with the single new member. @param tree A saved v2 store. */
export function translateTree(tree: Uint8Array, clusterId: bigint, member: Member): Uint8Array {
  const store = new TreeStore();
  store.recover(tree);
  for (const key of [MEMBERS_KEY, REMOVED_KEY]) store.delete(key, true, true, 0n);
  new RaftCluster(clusterId, store).apply(
    confChangeV1("addNode", member.id, encodeMemberContext(member)),
    0n,
  );
  return store.save();
}

/** Replaces the buckets that describe the cluster. The others are read lazily, so `from` must stay open. */
export function translateBuckets(from: BboltDatabase, member: Member): BboltBucket[] {
  const replaced: Readonly<Record<string, readonly BboltItem[]>> = {
    cluster: [],
    members: [{ key: utf8Encode(formatId(member.id)), value: encodeMemberContext(member) }],
    members_removed: [],
  };
  const names = new Set([...Object.keys(replaced), ...from.listBuckets()]);
  return [...names].map((name) => ({ name, items: () => replaced[name] ?? from.items(name) }));
}
