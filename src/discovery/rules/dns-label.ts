/**
 * A token's label in the zones. Names reach resolvers' logs, secondaries and certificate logs, while a token grants access
 * to its cluster. The label of a generated token is therefore a hash, from which only the registry can find the token.
 */
import { SIGNED_TOKEN } from "#wire/signed/messages.ts";
import { toHashedLabel } from "#wire/signed/token-domain.ts";
import type { Cluster } from "./cluster.ts";
import { customLabelOf, isMintedToken } from "./domain-name.ts";

/** One change needs its token's label up to nine times. Beyond this number of labels, all are forgotten. */
const RECENT_MAX = 1000;
const recent = new Map<string, string>();

/** Returns the hash of a minted or signed token, which is the same at every service. A custom token has none. */
export function hashedLabelOf(token: string): string | undefined {
  let label = recent.get(token);
  if (label !== undefined || !(isMintedToken(token) || SIGNED_TOKEN.test(token))) return label;
  if (recent.size === RECENT_MAX) recent.clear();
  label = toHashedLabel(token);
  recent.set(token, label);
  return label;
}

/** Returns the one label that a cluster answers to, if it has any. */
export function dnsLabelOf({
  token,
  isTokenLabel,
}: Pick<Cluster, "token" | "isTokenLabel">): string | undefined {
  return isTokenLabel === true ? token : (hashedLabelOf(token) ?? customLabelOf(token));
}
