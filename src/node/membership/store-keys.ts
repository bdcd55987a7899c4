/**
 * Where the v2 store keeps who is in the cluster. Pure.
 * Source: etcd `server/etcdserver/api/membership/store.go`, `server/etcdserver/server.go` (storeMemberAttributeRegexp).
 */
import { formatId } from "../../wire/proto/member-id.ts";

export const MEMBERS_KEY = "/0/members";
export const REMOVED_KEY = "/0/removed_members";
export const VERSION_KEY = "/0/version";

export const memberKey = (id: bigint): string => `${MEMBERS_KEY}/${formatId(id)}`;
export const raftAttributesKey = (id: bigint): string => `${memberKey(id)}/raftAttributes`;
/** Where a member says its name and its client URLs. */
export const attributesKey = (id: bigint): string => `${memberKey(id)}/attributes`;
export const removedKey = (id: bigint): string => `${REMOVED_KEY}/${formatId(id)}`;

const ID = /^[0-9a-f]{1,16}$/i;

/** An id in hex; undefined for a name that is none. */
export function parseId(name: string): bigint | undefined {
  return ID.test(name) ? BigInt(`0x${name}`) : undefined;
}

const ATTRIBUTES = /^\/0\/members\/([0-9a-f]{1,16})\/attributes$/i;

/**
 * Whose attributes the path holds; undefined for any other path. etcd's expression is not anchored: there a user's key
 * `/0/members/1/attributes` (`/1/0/members/1/attributes` in the store) stops every member of the cluster.
 */
export function attributesOwner(path: string): bigint | undefined {
  const [, hex] = ATTRIBUTES.exec(path) ?? [];
  return hex === undefined ? undefined : parseId(hex);
}
