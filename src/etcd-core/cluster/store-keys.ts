/**
 * The keys of the membership in the v2 store. Pure. Source: etcd `server/etcdserver/api/membership/store.go`,
 * `server/etcdserver/server.go` (storeMemberAttributeRegexp).
 */
import { formatId } from "#etcd-api/proto/member-id.ts";

export const MEMBERS_KEY = "/0/members";
export const REMOVED_KEY = "/0/removed_members";
export const VERSION_KEY = "/0/version";

export const memberKey = (id: bigint): string => `${MEMBERS_KEY}/${formatId(id)}`;
export const raftAttributesKey = (id: bigint): string => `${memberKey(id)}/raftAttributes`;
/** Holds a member's name and client URLs. */
export const attributesKey = (id: bigint): string => `${memberKey(id)}/attributes`;
export const removedKey = (id: bigint): string => `${REMOVED_KEY}/${formatId(id)}`;

const ID = /^[0-9a-f]{1,16}$/i;

/** Parses a hexadecimal id. Returns undefined if it is invalid. */
export function parseHexId(name: string): bigint | undefined {
  return ID.test(name) ? BigInt(`0x${name}`) : undefined;
}

const ATTRIBUTES = /^\/0\/members\/([0-9a-f]{1,16})\/attributes$/i;

/**
 * Returns the member id in an attributes key, or undefined for any other path. etcd's pattern is not anchored, so a
 * client key `/0/members/1/attributes` (`/1/0/members/1/attributes` in the store) crashes every etcd member.
 */
export function parseAttributesKey(path: string): bigint | undefined {
  const [, hex] = ATTRIBUTES.exec(path) ?? [];
  return hex === undefined ? undefined : parseHexId(hex);
}
