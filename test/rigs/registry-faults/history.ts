/** The observations of a run. A peer URL identifies a member, and times are `performance.now()` of one process. */

export interface Entry {
  readonly url: string;
  readonly index: number;
}

/** A member list in rank order. */
export interface Listing {
  readonly sentAt: number;
  /** The index after which the client waits for further members. */
  readonly index: number;
  readonly entries: readonly Entry[];
}

export type Outcome =
  | { readonly type: "joined"; readonly urls: readonly string[] }
  | { readonly type: "full" }
  | { readonly type: "waiting"; readonly lastError?: string }
  /** etcd exits, or retries a request that can never succeed. */
  | { readonly type: "failed"; readonly at: number; readonly message: string };

export interface MemberHistory {
  readonly url: string;
  /** A v3 response does not carry the member's index. */
  acknowledged?: { readonly at: number; readonly index?: number };
  readonly listings: Listing[];
  outcome: Outcome;
}

export interface TokenHistory {
  /** The discovery URL. */
  readonly url: string;
  readonly size: number;
  readonly protocol: "v2" | "v3";
  readonly isReal: boolean;
  readonly domain: string | undefined;
  readonly members: MemberHistory[];
  /** The token at each front end after the last fault. Undefined where it is unknown. */
  readonly finals: (Final | undefined)[];
}

export interface Final {
  readonly entries: readonly Entry[];
  /** The number of SRV records in the token's domain, if it has one. */
  readonly published?: number;
}

/** A period without any front end, or without a quorum in the store. */
export interface Outage {
  readonly from: number;
  readonly to: number;
}

export interface History {
  readonly tokens: readonly TokenHistory[];
  /** The times at which `/new` failed. Domain claims are left out, because the balancers do not retry them. */
  readonly failedCreations: readonly number[];
  readonly outages: readonly Outage[];
}

export const parseToken = (discoveryUrl: string): string =>
  discoveryUrl.slice(discoveryUrl.lastIndexOf("/") + 1);

/** Returns the peer URL in `NAME=URL`. */
export const parsePeerUrl = (value: string): string => value.slice(value.indexOf("=") + 1);

export function toEntry(node: { readonly value: string; readonly createdIndex: number }): Entry {
  return { url: parsePeerUrl(node.value), index: node.createdIndex };
}
