/**
 * How long a token lasts, and what we tell its users about that. A token may wait for its founders for `--token-ttl`.
 * After that, its cluster may need it for years, because new proxies start from its URL and clients read its SRV records. Pure.
 */

import { formatDuration } from "#lib/flags/flags.ts";
import {
  type FoundingCluster,
  getExpiry,
  hasExpiry,
  isComplete,
  isPermanent,
  type TokenCluster,
} from "./cluster.ts";
import { rejectRequest } from "./rejection.ts";
import type { Rules } from "./rule-inputs.ts";

const DAY_MS = 24 * 3_600_000;
/** Ten years. A longer lifetime is assumed to be a mistake. */
export const LIFETIME_MS_MAX = 87_600 * 3_600_000;

/** The warning before a permanent token is deleted. */
export const PERMANENT_DELETION_RISK =
  "members that booted with --discovery-srv can no longer find each other without the DNS names, and clients that use those names fail";

/** The warning before a purge without a label. */
export const UNLABELLED_PURGE_RISK =
  "without a label, this can include the tokens of production clusters, whose new proxies and DNS clients need them";

/**
 * Returns the expiry of a token whose cluster has just completed or reported. It never shortens the lifetime, so it does
 * not undo an extension.
 */
export function computeExpiryInUse(
  { clusterTtlMs }: Rules,
  cluster: FoundingCluster,
  now: number,
): number | undefined {
  if (clusterTtlMs === undefined || isPermanent(cluster)) return undefined;
  return Math.max(cluster.expiresAt ?? 0, now + Math.round(clusterTtlMs));
}

/**
 * Postpones the expiry of a complete token whose cluster is evidently in use. It returns the input object itself if that
 * would gain less than a day, or less than half of a shorter lifetime, so that it rarely causes a write.
 */
export function postponeExpiry<C extends TokenCluster>(rules: Rules, cluster: C, now: number): C {
  if (!hasExpiry(cluster) || !isComplete(cluster)) return cluster;
  const expiresAt = computeExpiryInUse(rules, cluster, now);
  const gainMs = (expiresAt ?? Number.POSITIVE_INFINITY) - cluster.expiresAt;
  return gainMs < Math.min(DAY_MS, (rules.clusterTtlMs ?? DAY_MS) / 2) ? cluster : { ...cluster, expiresAt };
}

/** Whether the token only expires at its date if its founders have not all registered by then. */
export function isExpiryProvisional(cluster: TokenCluster): boolean {
  return getExpiry(cluster) !== undefined && !isComplete(cluster);
}

/** Says until when a token and its DNS names last, and who needs them. The text is ASCII, so it fits into a header. */
export function describeLifetime(rules: Rules, cluster: TokenCluster): string {
  const expiresAt = getExpiry(cluster);
  const end = expiresAt === undefined ? "never expire" : `expire at ${new Date(expiresAt).toISOString()}`;
  const condition = isExpiryProvisional(cluster) ? " unless the cluster is complete by then" : "";
  return `this token and its DNS names ${end}${condition}; ${describeNeed(rules, cluster)}`;
}

/** Says how long a waiting token lasts once it is complete, or else who needs it. Callers put it after the expiry time. */
export function describeNeed({ clusterTtlMs }: Rules, cluster: TokenCluster): string {
  if (isExpiryProvisional(cluster)) {
    if (clusterTtlMs === undefined) return "once it is complete, they never expire";
    const renewal = cluster.kind === "signed" ? " after its last report" : " after its last use";
    return `once it is complete, they last for at least ${formatDuration(clusterTtlMs)}${renewal}`;
  }
  if (cluster.kind === "signed")
    return cluster.expiresAt === undefined
      ? "new machines and clients that use DNS need them, but members restart without them"
      : "new machines and clients that use DNS need them, and the cluster's reports postpone that time";
  if (isPermanent(cluster))
    return "members that boot with --discovery-srv need the names for as long as they run, so delete the token only when its cluster is gone";
  const renewal =
    getExpiry(cluster) === undefined
      ? ""
      : "; that time is postponed when the cluster is seen or synced, or a proxy starts from the URL";
  return `new proxies and anything that uses --discovery-srv need them, but members that booted from the discovery URL restart without them${renewal}`;
}

/**
 * Postpones a token's expiry by `byMs`, and returns a token that never expires as it is. Uses no index.
 * @param from The expiry to which the time is added, so that a repeated request adds nothing. By default the present one.
 * @throws RefusedError bad_extension.
 */
export function extendCluster(cluster: TokenCluster, byMs: number, now: number, from?: number): TokenCluster {
  if (!hasExpiry(cluster)) return cluster;
  const expiresAt = (from ?? cluster.expiresAt) + Math.round(byMs);
  if (expiresAt <= cluster.expiresAt) return cluster;
  if (expiresAt - now > LIFETIME_MS_MAX)
    rejectRequest(
      "bad_extension",
      `another ${formatDuration(byMs)} would keep this token for more than ten years`,
      { advice: "choose a shorter time" },
    );
  return { ...cluster, expiresAt };
}
