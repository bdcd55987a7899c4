/** Whether a stored token is live, expired or deleted, and the errors for a request that needs another state or kind. Pure. */

import { CLOCK_SKEW_MAX_MS } from "#discovery-api/messages/protocol.ts";
import {
  getExpiry,
  type OpenCluster,
  type TokenCluster,
  type TokenRecord,
  type Tombstone,
} from "./cluster.ts";
import { rejectDiscovery } from "./dns/dns-token.ts";
import { rejectRequest, TokenGoneError } from "./rejection.ts";
import type { Caller } from "./requests.ts";
import type { Rules } from "./rule-inputs.ts";
import { SIGNED_ONLY } from "./signed/signed-only.ts";
import { getStoredDescriptor } from "./signed/stored-messages.ts";

/** One year. A signed token's tombstone is dropped after this time, even if its founding window is longer. */
const WINDOW_KEPT_MS_MAX = 8760 * 3_600_000;

/**
 * Whether a token has expired. It expires at exactly its `expiresAt`.
 * @param now Milliseconds since 1970.
 */
export function isExpired(cluster: TokenCluster, now: number): boolean {
  return now >= (getExpiry(cluster) ?? Number.POSITIVE_INFINITY);
}

/** False for a tombstone, and for a token that does not exist. */
export function isCluster(stored: TokenRecord | undefined): stored is TokenCluster {
  return stored !== undefined && stored.kind !== "tombstone";
}

export function getCluster(stored: TokenRecord | undefined): TokenCluster | undefined {
  return isCluster(stored) ? stored : undefined;
}

/** Applies expiry to a stored state: an expired cluster becomes a tombstone, and an expired tombstone disappears. */
export function applyExpiry(
  rules: Rules,
  stored: TokenRecord | undefined,
  now: number,
): TokenRecord | undefined {
  const state = isCluster(stored) && isExpired(stored, now) ? toTombstoneAt(rules, stored, now) : stored;
  return state !== undefined && !isCluster(state) && now >= state.forgetAt ? undefined : state;
}

/** Returns the tombstone of a cluster that has expired or is deleted now. */
export function toTombstoneAt(rules: Rules, cluster: TokenCluster, now: number): Tombstone {
  const expiresAt = getExpiry(cluster);
  if (expiresAt === undefined || now < expiresAt) return toDeletionTombstone(rules, cluster, now);
  return toTombstone(cluster, "expired", expiresAt, rules.tokenTtlMs);
}

/** @param at Milliseconds since 1970. */
export function toTombstone(
  cluster: TokenCluster,
  reason: Tombstone["reason"],
  at: number,
  keptMs: number,
): Tombstone {
  const { token, createdBy, createdFrom, idempotencyHash } = cluster;
  return {
    kind: "tombstone",
    token,
    createdBy,
    createdFrom,
    idempotencyHash,
    ...(cluster.kind === "dns" && { ownerKeyHash: cluster.ownerKeyHash }),
    reason,
    at,
    forgetAt: at + keptMs,
  };
}

/** Returns the tombstone of a token that is deleted now. */
export function toDeletionTombstone(rules: Rules, cluster: TokenCluster, now: number): Tombstone {
  const deletion = toTombstone(cluster, "deleted", now, rules.tokenTtlMs);
  if (cluster.kind !== "signed") return deletion;
  // Anybody may have read the token's messages, so keep the tombstone for as long as a replayed message could create
  // the token again.
  const { time = 0, foundUntil = 0 } = getStoredDescriptor(cluster) ?? {};
  const validUntil = Math.max(now + 2 * CLOCK_SKEW_MAX_MS, Math.min(foundUntil, now + WINDOW_KEPT_MS_MAX));
  return { ...deletion, at: Math.max(now, time), forgetAt: Math.max(deletion.forgetAt, validUntil + 1) };
}

/**
 * Rejects a request for a token that is unknown, expired or deleted.
 * @throws TokenGoneError token_expired, token_deleted or token_unknown.
 */
export function rejectMissingToken(tombstone: Tombstone | undefined): never {
  if (tombstone === undefined)
    throw new TokenGoneError(
      "token_unknown",
      "no such token: it was never created here, or expired long ago",
    );
  const when = new Date(tombstone.at).toISOString();
  if (tombstone.isEvicted === true)
    throw new TokenGoneError(
      "token_expired",
      `this token was evicted at ${when}, because the service was running out of storage and the network that created the token was among its largest users`,
    );
  if (tombstone.reason === "expired")
    throw new TokenGoneError("token_expired", `this token expired at ${when}`);
  const advice =
    tombstone.contents &&
    `until ${new Date(tombstone.forgetAt).toISOString()}, the service's operator can bring it back with \`quorate token restore URL\``;
  throw new TokenGoneError("token_deleted", `this token was deleted at ${when}`, { advice });
}

/**
 * Returns the live cluster, after checking that the caller may change it.
 * @throws RefusedError token_expired, token_deleted, token_unknown, key_required.
 */
export function requireLive(state: TokenRecord | undefined, caller?: Caller): TokenCluster {
  if (!isCluster(state)) return rejectMissingToken(state);
  caller?.authorize?.(state);
  return state;
}

/**
 * Keeps etcd's discovery protocols away from the other kinds of token.
 * @throws RefusedError dns_only, signed_only.
 */
export function requireOpen(
  cluster: TokenCluster,
  dns?: { getDomain(cluster: TokenCluster): string | undefined },
): OpenCluster {
  if (cluster.kind === "dns") rejectDiscovery(cluster, dns?.getDomain(cluster));
  if (cluster.kind === "signed") rejectRequest("signed_only", SIGNED_ONLY);
  return cluster;
}
