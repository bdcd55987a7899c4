/** The immutable values that describe a cluster. cluster-rules.ts creates them and the store persists them. Pure. */

import type { SignedState } from "#discovery-api/signed/messages.ts";
import type { ErrorCode } from "#lib/error-codes.ts";

/**
 * The name of a cluster in the registry. A token grants access to its cluster, so log only its `hashToken`.
 * - A minted token comes from `/new` and has 32 lower-case hex digits. Requests may also use 40.
 * - A signed token is the hash of a public key, and has 48 lower-case hex digits.
 * - A custom token is a v2 key path chosen by the client, without the leading slash: `discovery/my-cluster`.
 */
export type Token = string & { readonly __brand: "Token" };

/** etcd's 64-bit member ID as 1 to 16 lower-case hex digits. */
export type MemberId = string & { readonly __brand: "MemberId" };

/** A member ID has 1 to 16 lower-case hex digits, as etcd writes it. */
export function isMemberId(text: string): text is MemberId {
  return /^[0-9a-f]{1,16}$/.test(text);
}

export type Scheme = "http" | "https";

/**
 * The discovery protocol: `v2` is `--discovery URL` over HTTP, and `v3` is `--discovery-token` over gRPC. Member IDs
 * hash the whole URL in v2 but only the token in v3, so all members of a cluster must use the same protocol.
 */
export type Protocol = "v2" | "v3";

export interface TokenMember {
  /**
   * Also the first label of the member's host name. A DNS token never learns etcd's IDs, so there it is only that label:
   * the name in lower case, or the hex digits that version 0.5 gave out.
   */
  readonly id: MemberId;
  readonly protocol: Protocol;
  /** The registered text, `NAME=URL[,NAME=URL…]`. Members build `--initial-cluster` from these values. */
  readonly value: string;
  readonly name: string;
  /** At least one URL, in the order of `value`. */
  readonly peerUrls: readonly string[];
  /** The index of the event that recorded this member, at least 2. */
  readonly createdIndex: number;
  /** Milliseconds since 1970. For a member that has not registered, this is when it was listed. */
  readonly registeredAt: number;
  /** The client's normalised address (`10.0.0.1` for `::ffff:10.0.0.1`). Empty if the member has not registered. */
  readonly from: string;
  /** The discovery URL that a v2 member was started with, if it could be derived from the member's ID. */
  readonly discoveryUrl: string | undefined;
  /**
   * False while the member cannot have started, which lets it register again after the cluster is complete. That holds
   * for a v2 founder until it watches its own key (`confirmFounder`), and for a v3 founder whose response was lost.
   */
  readonly answered: boolean;
  /** The client connection that carried a v3 registration, if a load balancer named it (v3/kv.ts). */
  readonly connection?: string | undefined;
}

/** False for the members of a DNS token, and for an open token's founder that version 0.5 listed in advance, until it starts. */
export function hasRegistered({ from, answered }: Pick<TokenMember, "from" | "answered">): boolean {
  return from !== "" || answered;
}

/** Whether a v2 founder has not watched its own key since its last registration. */
export function isUnconfirmed({ protocol, answered }: TokenMember): boolean {
  return protocol === "v2" && !answered;
}

/** A member that was deleted before the cluster was complete. Clients that have seen it must reread the token. */
export interface RemovedMember {
  readonly id: MemberId;
  readonly createdIndex: number;
  readonly removedIndex: number;
  /** The address of the client that deleted the member. */
  readonly from?: string | undefined;
}

export interface RefusedRegistration {
  /** Milliseconds since 1970. */
  readonly time: number;
  /** Empty if the value contained no name. */
  readonly name: string;
  readonly address: string;
  /** In a record from an older release, this includes the advice, and the next two fields are absent. */
  readonly reason: string;
  readonly advice?: string | undefined;
  readonly code?: ErrorCode | undefined;
}

/**
 * The stored messages of a signed token. `registrations` are in the same order as the cluster's `members`.
 * signed/stored-messages.ts reads the envelopes.
 */
export interface SignedMessages extends SignedState {
  /** When the report arrived, in milliseconds since 1970. */
  readonly reportedAt?: number;
}

export interface TokenCluster {
  readonly token: Token;
  readonly kind: "minted" | "signed" | "custom";
  /** The number of voting members, at least 1. Later registrations become proxies. In a DNS token, it follows the edits. */
  readonly size: number;
  /** The index of the event that created the token. */
  readonly createdIndex: number;
  /** Milliseconds since 1970. */
  readonly createdAt: number;
  /** Milliseconds since 1970. Undefined if the token is permanent, or has reported and there is no `--report-ttl`. */
  readonly expiresAt: number | undefined;
  /** The DNS domain that the cluster owns. Lower case, no trailing dot. */
  readonly domain: string | undefined;
  /** The port in the client SRV records. The default is `--dns-client-port`. */
  readonly clientPort?: number | undefined;
  /** A suffix under which the SRV records are also published, for `--discovery-srv-name`. Lower case. */
  readonly srvName?: string | undefined;
  readonly label?: string | undefined;
  /** The name of the key that created the token. */
  readonly createdBy?: string | undefined;
  /** The address that created the token. Its storage counts for that address's network. Older tokens have none. */
  readonly createdFrom?: string | undefined;
  /** The SHA-256 of the owner key, in hex. */
  readonly ownerKeyHash?: string | undefined;
  /** The hashes of the `Idempotency-Key` that created the token, and of that request's parameters (idempotency.ts). */
  readonly idempotencyHash?: string | undefined;
  readonly parametersHash?: string | undefined;
  /** The last rejected registrations, oldest first. */
  readonly refusals?: readonly RefusedRegistration[] | undefined;
  /** Sorted by `createdIndex`. A member's position is its rank. */
  readonly members: readonly TokenMember[];
  readonly removed: readonly RemovedMember[];
  /** The index of the registration or report that completed ("sealed") the cluster. Undefined while it is incomplete. */
  readonly sealedIndex: number | undefined;
  /** Present exactly if the kind is `signed`. */
  readonly signed?: SignedMessages | undefined;
}

export type SignedTokenCluster = TokenCluster & { readonly signed: SignedMessages };

/**
 * Whether the token was created with members or owns a domain. Members that boot with `--discovery-srv` keep
 * its DNS names as their peer URLs for life, so it never expires and is never evicted.
 */
export function isPermanent({ domain, signed, expiresAt }: TokenCluster): boolean {
  return domain !== undefined || (signed === undefined && expiresAt === undefined);
}

/**
 * Whether the token is a list that its owner edits (dns-token.ts): it is complete although nobody has registered. The
 * stores have no field for this, so that it also holds for the tokens of version 0.5, and so that front ends of that version
 * publish the same names during an upgrade.
 */
export function isDnsToken(cluster: TokenCluster): boolean {
  return (
    cluster.kind === "minted" &&
    isPermanent(cluster) &&
    isSealed(cluster) &&
    !listRegisteredVoters(cluster).some(hasRegistered)
  );
}

/** Returns the kind of a token as users know it. A custom token is an open one. */
export function getTokenKind(cluster: TokenCluster): "open" | "dns" | "signed" {
  if (cluster.signed !== undefined) return "signed";
  return isDnsToken(cluster) ? "dns" : "open";
}

export type MemberRole = "member" | "proxy";

/** Returns whether the member at a position in `members` is a voter or a proxy. */
export function getMemberRole(cluster: Pick<TokenCluster, "size">, rank: number): MemberRole {
  return rank < cluster.size ? "member" : "proxy";
}

/** Returns the members recorded so far, without the proxies. */
export function listRegisteredVoters(cluster: TokenCluster): readonly TokenMember[] {
  return cluster.members.slice(0, cluster.size);
}

/** Returns the machines that registered after the cluster was full. A DNS token only has such records from version 0.5, which mean nothing. */
export function listProxies(cluster: TokenCluster): readonly TokenMember[] {
  return isDnsToken(cluster) ? [] : cluster.members.slice(cluster.size);
}

/** Returns the last index that the creation of a cluster has used, including the members of a DNS token. */
export function getLastCreationIndex(cluster: TokenCluster): number {
  return cluster.members.at(-1)?.createdIndex ?? cluster.createdIndex;
}

/** Whether the cluster is complete, so that its voting members can no longer change by registration. */
export function isSealed(cluster: TokenCluster): boolean {
  return cluster.sealedIndex !== undefined;
}

export type ClusterState = "waiting" | "complete";

export function getClusterState(cluster: TokenCluster): ClusterState {
  return isSealed(cluster) ? "complete" : "waiting";
}

/** The record of when and why a token ceased to exist. */
export interface Tombstone {
  readonly token: Token;
  readonly reason: "expired" | "deleted";
  /** The time of expiry or deletion, in milliseconds since 1970. */
  readonly at: number;
  /** When the tombstone may be dropped, in milliseconds since 1970. */
  readonly forgetAt: number;
  /** Set if the token expired early to make room (service/evictor.ts). */
  readonly isEvicted?: true | undefined;
  readonly createdBy?: string | undefined;
  readonly createdFrom?: string | undefined;
  readonly idempotencyHash?: string | undefined;
}
