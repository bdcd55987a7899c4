/** Fixtures for the discovery service's tests: rules, requests, and clusters that are built with the real rules. */
import type { Registry } from "#discovery/registry/registry.ts";
import type {
  DnsCluster,
  MemberId,
  OpenCluster,
  SignedCluster,
  Token,
  TokenCluster,
  TokenRecord,
} from "#discovery/rules/cluster.ts";
import { createCluster } from "#discovery/rules/create-cluster.ts";
import { requireEditable } from "#discovery/rules/dns/dns-token.ts";
import { computeDiscoveryMemberId } from "#discovery/rules/registration/member-id.ts";
import { registerMember } from "#discovery/rules/registration/register-member.ts";
import type { CreateRequest, ListedMember, RegisterRequest } from "#discovery/rules/requests.ts";
import type { Rules } from "#discovery/rules/rule-inputs.ts";
import { requireOpen } from "#discovery/rules/token-state.ts";
import type { Discovery } from "#discovery/service/service.ts";
import { RefusedError } from "#lib/errors.ts";

export const HOUR_MS = 3_600_000;
export const NOW = Date.UTC(2030, 0, 1);
export const TOKEN = "0123456789abcdef0123456789abcdef" as Token;
export const BASE_URL = "http://quorate.example:8087";

export function rules(changes: Partial<Rules> = {}): Rules {
  return { maxSize: 100, tokenTtlMs: HOUR_MS, allowedDomains: ["example.com"], ...changes };
}

export function newCluster(size: number, changes: Partial<Omit<CreateRequest, "members">> = {}): OpenCluster {
  return requireOpen(createCluster(rules(), TOKEN, { size, ...changes }, { now: NOW, nextIndex: 2 }));
}

export function newDnsCluster(
  members: readonly ListedMember[],
  changes: Partial<CreateRequest> = {},
): DnsCluster {
  const creation = { size: members.length, members, ...changes };
  return requireEditable(createCluster(rules(), TOKEN, creation, { now: NOW, nextIndex: 2 }));
}

export function requireSigned(state: TokenRecord | undefined): SignedCluster {
  if (state?.kind !== "signed") throw new Error(`expected a signed token, but its kind is ${state?.kind}`);
  return state;
}

/** The registration of node `n` as etcd makes it: `m1=http://10.0.0.1:2380` from `10.0.0.1`. */
export function request(n: number, changes: Partial<RegisterRequest> = {}): RegisterRequest {
  return {
    token: TOKEN,
    protocol: "v2",
    id: getNodeId(n),
    value: `m${n}=${getNodeUrl(n)}`,
    from: getNodeAddress(n),
    discoveryUrls: [`${BASE_URL}/${TOKEN}`],
    ...changes,
  };
}

/** Lists these nodes as the creator of a DNS token does. */
export function listMembers(...nodes: readonly number[]): ListedMember[] {
  return nodes.map((n) => ({ name: `m${n}`, peerUrl: getNodeUrl(n) }));
}

export function getNodeId(n: number): MemberId {
  return computeDiscoveryMemberId([getNodeUrl(n)], `${BASE_URL}/${TOKEN}`);
}

export function getNodeUrl(n: number): string {
  return `http://${getNodeAddress(n)}:2380`;
}

export function getNodeAddress(n: number): string {
  return `10.0.${n >> 8}.${n & 255}`;
}

/** Builds a member value of about 8 KB: a long name that needs escaping in HTML, and 16 long host names. */
export function buildLongValue(n: number): string {
  const domain = `${"h".repeat(55)}.`.repeat(4);
  return Array.from(
    { length: 16 },
    (_url, at) => `${"'".repeat(240)}${n}=http://m${n}-${at}.${domain}test:2380`,
  ).join(",");
}

/** Returns the first index that the cluster has not used. */
export function getNextIndex(cluster: OpenCluster): number {
  return (
    Math.max(
      cluster.createdIndex,
      ...cluster.members.map((member) => member.createdIndex),
      ...cluster.removed.map((removed) => removed.removedIndex),
    ) + 1
  );
}

/** Returns the cluster after these registrations, each of which must succeed. */
export function withRegistrations(
  cluster: OpenCluster,
  ...requests: readonly RegisterRequest[]
): OpenCluster {
  return requests.reduce(
    (before, next) =>
      registerMember(rules(), before, next, { now: NOW, nextIndex: getNextIndex(before) }).cluster,
    cluster,
  );
}

/** Builds a complete cluster of nodes 1 to `size`. */
export function newCompleteCluster(size: number): OpenCluster {
  return withRegistrations(newCluster(size), ...Array.from({ length: size }, (_node, at) => request(at + 1)));
}

/** Returns the `RefusedError` that `work` throws, and fails if it throws none. */
export function catchRejection(work: () => unknown): RefusedError {
  try {
    work();
  } catch (error) {
    if (error instanceof RefusedError) return error;
    throw error;
  }
  throw new Error("it was not refused");
}

/** Like `catchRejection`, but for a promise. */
export async function awaitRejection(work: Promise<unknown>): Promise<RefusedError> {
  try {
    await work;
  } catch (error) {
    if (error instanceof RefusedError) return error;
    throw error;
  }
  throw new Error("it was not refused");
}

/** Reads all pages of a service's live clusters, or of a registry's stored ones. */
export async function listClusters(source: Discovery | Registry): Promise<TokenCluster[]> {
  const clusters: TokenCluster[] = [];
  let cursor: string | undefined;
  do {
    const query = { limit: 1000, cursor };
    const page = await ("tokens" in source ? source.tokens.list(query) : source.readPage(query));
    clusters.push(...page.clusters);
    cursor = page.next;
  } while (cursor !== undefined);
  return clusters;
}

/** Collects an async iterable into an array. */
export async function collectAll<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
}
