/**
 * Presents a token as the v3 keys `/_etcd/registry/TOKEN/_config/size` and `/_etcd/registry/TOKEN/members/ID`. No other
 * keys exist, and no range may span tokens. Keys are latin1 strings, which sort like their bytes. Pure.
 * Source: etcd `server/etcdserver/api/v3discovery/discovery.go@release-3.6`.
 */

import { SERVICE_ID } from "#discovery-api/messages/protocol.ts";
import type { KeyValue } from "#etcd-api/proto/gen/kv_pb.ts";
import type { ResponseHeader } from "#etcd-api/proto/gen/rpc_pb.ts";
import { decodeKeyRange, type KeyRange } from "#etcd-api/proto/key-range.ts";
import { decodeLatin1, encodeLatin1 } from "#lib/bytes/latin1.ts";
import { utf8Decode } from "#lib/bytes/utf8.ts";
import { isMemberId, type MemberId, type Token, type TokenCluster } from "../rules/cluster.ts";
import { isMintedToken } from "../rules/dns/domain-name.ts";
import { getIdForProtocol } from "../rules/registration/member-id.ts";
import { v3NameToToken } from "../rules/v3-name.ts";

const ROOT = "/_etcd/registry/";
const SIZE = "_config/size";
const MEMBERS = "members/";
/** The longest token name, including slashes. It equals the v2 limit minus the `_etcd/registry/` prefix. */
const NAME_LENGTH_MAX = 240;
/** Longer keys cannot be valid and are rejected without parsing. */
const KEY_BYTES_MAX = 1024;

/** A key and its value. */
export interface V3Pair {
  readonly key: string;
  readonly value: string;
  /** The registry index at which the key was created. Keys are never modified. */
  readonly revision: number;
}

/** A key range within one token. */
export interface TokenRange extends KeyRange {
  readonly token: Token;
  /** The common prefix of the token's keys. */
  readonly prefix: string;
}

export type V3KeyName =
  | { readonly type: "size"; readonly token: Token }
  | { readonly type: "member"; readonly token: Token; readonly id: MemberId };

/** Parses the key of a Put. Returns undefined if the key is not writable. */
export function parseV3KeyName(key: Uint8Array): V3KeyName | undefined {
  if (key.length > KEY_BYTES_MAX) return undefined;
  const text = decodeLatin1(key);
  if (!text.startsWith(ROOT)) return undefined;
  const rest = text.slice(ROOT.length);
  if (rest.endsWith(`/${SIZE}`)) {
    const token = parseTokenName(rest.slice(0, -SIZE.length - 1));
    return token && { type: "size", token };
  }
  const at = rest.lastIndexOf(`/${MEMBERS}`);
  const id = rest.slice(at + 1 + MEMBERS.length);
  if (at === -1 || !isMemberId(id)) return undefined;
  const token = parseTokenName(rest.slice(0, at));
  return token && { type: "member", token, id };
}

/**
 * Parses a key range. Returns undefined unless it lies within one token, because a wider range would reveal other
 * tokens.
 */
export function parseTokenRange(key: Uint8Array, rangeEnd: Uint8Array): TokenRange | undefined {
  if (key.length > KEY_BYTES_MAX || rangeEnd.length > KEY_BYTES_MAX) return undefined;
  const range = decodeKeyRange(key, rangeEnd);
  if (!range.start.startsWith(ROOT)) return undefined;
  const rest = range.start.slice(ROOT.length);
  const name = /^(.+?)\/(?:_config|members)(?:\/|$)/s.exec(rest)?.[1] ?? /^(.+)\//s.exec(rest)?.[1];
  const token = name === undefined ? undefined : parseTokenName(name);
  if (token === undefined) return undefined;
  const prefix = `${ROOT}${name}/`;
  // "0" is the character after "/".
  const isWithin = range.isSingle || (range.end !== undefined && range.end <= `${ROOT}${name}0`);
  return isWithin ? { token, prefix, ...range } : undefined;
}

/** Accepts only names that Go's `path.Join` leaves unchanged and that cannot forge a log line. */
function parseTokenName(name: string): Token | undefined {
  if (isMintedToken(name)) return name;
  const parts = name.split("/");
  if (name.length > NAME_LENGTH_MAX || parts.some((part) => ["", ".", ".."].includes(part))) return undefined;
  const text = utf8Decode(encodeLatin1(name));
  return /\p{C}|\uFFFD/u.test(text) ? undefined : v3NameToToken(text);
}

/** Returns the pairs in a range with a revision of at least `since`, sorted by key. */
export function listPairs(cluster: TokenCluster, range: TokenRange, since = 0): readonly V3Pair[] {
  const pairs = pairsByCluster.get(cluster) ?? buildAllPairs(cluster, range);
  pairsByCluster.set(cluster, pairs);
  return pairs.filter(
    ({ key, revision }) =>
      revision >= since && key >= range.start && (range.end === undefined || key < range.end),
  );
}

/** Cached for each version of a cluster, because thousands of watches may read it. */
const pairsByCluster = new WeakMap<TokenCluster, readonly V3Pair[]>();

function buildAllPairs(cluster: TokenCluster, { token, prefix }: TokenRange): readonly V3Pair[] {
  if (cluster.kind === "dns") return [];
  const size: V3Pair = {
    key: prefix + SIZE,
    value: String(cluster.size),
    revision: cluster.createdIndex,
  };
  const members = cluster.members.map((member) => ({
    key: `${prefix}${MEMBERS}${getIdForProtocol("v3", token, member)}`,
    value: member.value,
    revision: member.createdIndex,
  }));
  return [size, ...members.toSorted((a, b) => (a.key < b.key ? -1 : 1))];
}

/** Encode the result at once, because its bytes keep a block of Node's buffer pool in memory. */
export function toV3KeyValue({ key, value, revision }: V3Pair): KeyValue {
  return {
    $typeName: "mvccpb.KeyValue",
    key: Buffer.from(key, "latin1"),
    value: Buffer.from(value),
    createRevision: BigInt(revision),
    modRevision: BigInt(revision),
    version: 1n,
    lease: 0n,
  };
}

/** Returns the header of a response. `revision` is the token's last index. */
export function buildV3Header(revision: number): ResponseHeader {
  return {
    $typeName: "etcdserverpb.ResponseHeader",
    clusterId: SERVICE_ID,
    memberId: SERVICE_ID,
    revision: BigInt(revision),
    raftTerm: 1n,
  };
}
