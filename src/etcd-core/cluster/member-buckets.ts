/**
 * Mirrors the membership into the database for etcd and its tools: the buckets `members`, `members_removed` and
 * `cluster`, and the Raft configuration in `meta`. The v2 tree remains the source of truth. Pure. Source: etcd
 * `server/etcdserver/api/membership/store.go`, `server/mvcc/buckets`, `server/etcdserver/backend.go`.
 */

import type { Member } from "#etcd-api/peers/member.ts";
import { decodeContext, encodeMemberContext } from "#etcd-api/peers/member-json.ts";
import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { utf8Decode, utf8Encode } from "#lib/bytes/utf8.ts";
import { toGoJsonString } from "#lib/go/json.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import type { ConfState } from "#raft/conf.ts";
import type { Backend } from "../storage/backend.ts";
import type { RaftCluster } from "./raft-cluster.ts";

const VERSION = "clusterVersion";
const DOWNGRADE = "downgrade";
const CONF_STATE = "confState";
const STORAGE_VERSION = "storageVersion";
const REMOVED = utf8Encode("removed");

/** The state of a cluster downgrade. */
export interface Downgrade {
  readonly isEnabled: boolean;
  /** For example `3.4.0`. Empty unless enabled. */
  readonly targetVersion: string;
}

const NO_DOWNGRADE: Downgrade = { isEnabled: false, targetVersion: "" };

/** Stores the current state of a member. etcd 3.6 and later take their membership from this bucket. */
export function storeMember(backend: Backend, member: Member): void {
  const key = formatId(member.id);
  const stored = backend.get("members", key);
  // The v2 store lacks the name of a founding member until that member starts.
  const name = member.name || (stored && decodeContext(stored)?.member.name) || "";
  backend.put("members", key, encodeMemberContext({ ...member, name }));
}

/** Makes the buckets match `cluster`, which must be at the same log index as the backend. */
export function repairMembers(backend: Backend, { members, removedIds, version }: RaftCluster): void {
  const keys = new Set(members.map(({ id }) => formatId(id)));
  for (const [key] of backend.entries("members")) if (!keys.has(key)) backend.delete("members", key);
  for (const member of members) storeMember(backend, member);
  for (const id of removedIds) storeRemoval(backend, id);
  // etcd updates its storage version some seconds after the cluster version.
  if (version !== undefined) storeVersion(backend, version);
}

/** Returns the stored members, skipping unreadable rows. */
export function readMembers(backend: Backend): readonly Member[] {
  return backend.entries("members").flatMap(([, value]) => decodeContext(value)?.member ?? []);
}

/** Whether the backend lists the id as a current or a removed member. */
export function wasEverMember(backend: Backend, id: bigint): boolean {
  const key = formatId(id);
  return (backend.get("members", key) ?? backend.get("members_removed", key)) !== undefined;
}

export function storeRemoval(backend: Backend, id: bigint): void {
  const key = formatId(id);
  backend.delete("members", key);
  backend.put("members_removed", key, REMOVED);
}

/** Stores the cluster version. From 3.6 on, it is also the storage version. */
export function storeVersion(backend: Backend, version: string): void {
  backend.put("cluster", VERSION, utf8Encode(version));
  if (isVersionAtLeast(version, "3.6")) backend.put("meta", STORAGE_VERSION, utf8Encode(version));
  else backend.delete("meta", STORAGE_VERSION);
}

/** Returns the cluster version, or an empty string if the database has none. */
export function readVersion(backend: Backend): string {
  return utf8Decode(backend.get("cluster", VERSION) ?? new Uint8Array());
}

export function storeDowngrade(backend: Backend, { isEnabled, targetVersion }: Downgrade): void {
  const json = `{"target-version":${toGoJsonString(targetVersion)},"enabled":${isEnabled}}`;
  backend.put("cluster", DOWNGRADE, utf8Encode(json));
}

/** Returns the downgrade state. An unreadable record is treated as absent. */
export function readDowngrade(backend: Backend): Downgrade {
  const bytes = backend.get("cluster", DOWNGRADE);
  const { enabled, "target-version": target } = (bytes && parseJsonObject(utf8Decode(bytes))) ?? {};
  return enabled === true && typeof target === "string"
    ? { isEnabled: true, targetVersion: target }
    : NO_DOWNGRADE;
}

export function storeConfState(backend: Backend, state: ConfState): void {
  backend.put("meta", CONF_STATE, utf8Encode(renderConfStateJson(state)));
}

/** Encodes a configuration as Go's JSON encoder does. */
export function renderConfStateJson({
  voters,
  learners,
  votersOutgoing,
  learnersNext,
  autoLeave,
}: ConfState): string {
  const lists = { voters, learners, voters_outgoing: votersOutgoing, learners_next: learnersNext };
  const fields = Object.entries(lists)
    .filter(([, ids]) => ids.length > 0)
    .map(([name, ids]) => `"${name}":[${ids.join(",")}]`);
  return `{${[...fields, `"auto_leave":${autoLeave}`].join(",")}}`;
}
