/**
 * A token's label in the DNS zones. DNS names end up in resolvers' logs, on secondaries and in certificate logs, so
 * they must not reveal the token, which grants access to its cluster. The label of a generated token is therefore a
 * hash, which only the registry can map back to the token. Pure.
 */
import { HASHED_LABEL_PREFIX, SIGNED_TOKEN } from "#discovery-api/messages/protocol.ts";
import { toHashedLabel } from "#discovery-api/signed/token-domain.ts";
import type { OpenCluster } from "../cluster.ts";
import { getCustomLabel, isMintedToken } from "./domain-name.ts";

/** A request needs its token's label several times in a row, and each hash takes a microsecond or two. */
const last: { token: string; label: string | undefined } = { token: "", label: undefined };

/** Returns the hash of a minted or signed token, which is the same at every service. A custom token has none. */
export function computeHashedLabel(token: string): string | undefined {
  if (token !== last.token) {
    last.label = isMintedToken(token) || SIGNED_TOKEN.test(token) ? toHashedLabel(token) : undefined;
    last.token = token;
  }
  return last.label;
}

export type LabelSource = Pick<OpenCluster, "token" | "isTokenLabel">;

/** Returns the label of a minted or signed token. A converted token can be its own label, because clusters use that name. */
export function getGeneratedLabel({ token, isTokenLabel }: LabelSource): string | undefined {
  return isTokenLabel ? token : computeHashedLabel(token);
}

/** Returns the label under which a cluster is published, if it has one. */
export function getDnsLabel(cluster: LabelSource): string | undefined {
  return getGeneratedLabel(cluster) ?? getCustomLabel(cluster.token);
}

/**
 * Returns the key under which both stores index a token. For a generated token, it is the hash in the DNS label, so that
 * one entry serves lookups by token and by label. A custom token is its own key.
 */
export function tokenToKey(token: string): string {
  const label = computeHashedLabel(token);
  return label === undefined ? token : labelToKey(label);
}

/**
 * Returns the key for a hashed label. It ends with a slash, which no token does, so a client cannot create or request a
 * token that equals another token's key.
 */
export function labelToKey(label: string): string {
  return `${label.slice(HASHED_LABEL_PREFIX.length)}/`;
}
