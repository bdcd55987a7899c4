/**
 * Tokens as version 0.5 stored them. It let a creator list only some founders, and gave them the IDs that they would
 * have in v2 discovery. Such a token stays open, but nothing creates one any more.
 */
import type { Registry } from "#discovery/registry/registry.ts";
import type { Token, TokenCluster, TokenMember } from "#discovery/rules/cluster.ts";
import { createCluster } from "#discovery/rules/cluster-rules.ts";
import { computeDiscoveryMemberId } from "#discovery/rules/member-id.ts";
import type { CreateRequest, ListedMember } from "#discovery/rules/requests.ts";
import { BASE_URL, NOW, rules, TOKEN } from "./make.ts";

/** Lists founders in an empty cluster. If they fill it, the result is a DNS token. */
export function withOldFounders(empty: TokenCluster, listed: readonly ListedMember[]): TokenCluster {
  const discoveryUrl = `${BASE_URL}/${empty.token}`;
  const members = listed.map(
    ({ name, peerUrl }, at): TokenMember => ({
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
      connection: undefined,
    }),
  );
  const sealedIndex = members.length === empty.size ? members.at(-1)?.createdIndex : undefined;
  return { ...empty, members, sealedIndex, expiresAt: undefined };
}

export function storeOldToken(
  registry: Registry,
  { members = [], ...settings }: CreateRequest,
  token: Token = TOKEN,
): Promise<TokenCluster> {
  return registry.insert((nextIndex) =>
    withOldFounders(createCluster(rules(), token, settings, { now: NOW, nextIndex }), members),
  );
}
