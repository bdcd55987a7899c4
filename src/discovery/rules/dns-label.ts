/**
 * A token's label in the DNS zones. DNS names end up in resolvers' logs, on secondaries and in certificate logs, so
 * they must not reveal the token, which grants access to its cluster. The label of a generated token is therefore a
 * hash, which only the registry can map back to the token.
 */
import { SIGNED_TOKEN } from "#wire/signed/messages.ts";
import { toHashedLabel } from "#wire/signed/token-domain.ts";
import type { TokenCluster } from "./cluster.ts";
import { getCustomLabel, isMintedToken } from "./domain-name.ts";

/**
 * Labels are cached, because one change needs its token's label up to nine times. The cache is cleared when it reaches
 * this size.
 */
const RECENT_MAX = 1000;
const recent = new Map<string, string>();

/** Returns the hash of a minted or signed token, which is the same at every service. A custom token has none. */
export function computeHashedLabel(token: string): string | undefined {
  let label = recent.get(token);
  if (label !== undefined || !(isMintedToken(token) || SIGNED_TOKEN.test(token))) return label;
  if (recent.size === RECENT_MAX) recent.clear();
  label = toHashedLabel(token);
  recent.set(token, label);
  return label;
}

/** Returns the label under which a cluster is published, if it has one. */
export function getDnsLabel({ token }: Pick<TokenCluster, "token">): string | undefined {
  return computeHashedLabel(token) ?? getCustomLabel(token);
}
