/**
 * Tokens as version 0.5 stored them. It let a creator list only some founders, and gave them the IDs that they would
 * have in v2 discovery. Such a token stays open, but nothing creates one any more.
 */
import type { Registry } from "#discovery/registry/registry.ts";
import { upgradeRecord } from "#discovery/registry/upgrade-record.ts";
import type { OpenCluster, Token, TokenCluster } from "#discovery/rules/cluster.ts";
import { requireLive, requireOpen } from "#discovery/rules/cluster-rules.ts";
import { createCluster } from "#discovery/rules/create-cluster.ts";
import { computeDiscoveryMemberId } from "#discovery/rules/member-id.ts";
import type { CreateRequest, ListedMember } from "#discovery/rules/requests.ts";
import { BASE_URL, NOW, rules, TOKEN } from "./make.ts";

/** A listed founder, and any fields of its old record that differ from those of a new one. */
type OldFounder = ListedMember & { readonly id?: string; readonly from?: string };

/** Lists founders in an empty cluster, and upgrades its old JSON. If they fill it, the result is a DNS token. */
export function withOldFounders(empty: OpenCluster, listed: readonly OldFounder[]): TokenCluster {
  const { settings, isCustom, ...common } = empty;
  const discoveryUrl = `${BASE_URL}/${empty.token}`;
  const members = listed.map(({ name, peerUrl, ...changes }, at) => ({
    id: computeDiscoveryMemberId([peerUrl], discoveryUrl),
    protocol: "v2",
    value: `${name}=${peerUrl}`,
    name,
    peerUrls: [peerUrl],
    createdIndex: empty.createdIndex + 1 + at,
    registeredAt: empty.createdAt,
    from: "",
    discoveryUrl,
    answered: false,
    ...changes,
  }));
  const sealedIndex = members.length === empty.size ? members.at(-1)?.createdIndex : undefined;
  const kind = isCustom ? "custom" : "minted";
  const json = JSON.stringify({ ...common, ...settings, kind, members, sealedIndex, expiresAt: undefined });
  return requireLive(upgradeRecord(empty.token, JSON.parse(json)));
}

export async function storeOldToken(
  registry: Registry,
  { members = [], ...request }: CreateRequest,
  token: Token = TOKEN,
): Promise<TokenCluster> {
  const { result } = await registry.update(token, (_state, nextIndex) => {
    const empty = requireOpen(createCluster(rules(), token, request, { now: NOW, nextIndex }));
    const cluster = withOldFounders(empty, members);
    return { result: cluster, states: [cluster], events: 1 + members.length };
  });
  return result;
}
