/** How long a token lasts: what we tell its users about that, and the rule for postponing its expiry. Pure. */
import { formatDuration } from "#lib/flags/flags.ts";
import { type FoundingCluster, getExpiry, isPermanent, type TokenCluster } from "./cluster.ts";
import { rejectRequest } from "./rejection.ts";

/** Ten years. A longer lifetime is assumed to be a mistake. */
export const LIFETIME_MS_MAX = 87_600 * 3_600_000;

/** The warning before a permanent token is deleted. */
export const PERMANENT_DELETION_RISK =
  "members that booted with --discovery-srv can no longer find each other without the DNS names, and clients that use those names fail";

/** Says until when a token and its DNS names last, and who needs them. The text is ASCII, so it fits into a header. */
export function describeLifetime(cluster: TokenCluster): string {
  const expiresAt = getExpiry(cluster);
  const end = expiresAt === undefined ? "never expire" : `expire at ${new Date(expiresAt).toISOString()}`;
  return `this token and its DNS names ${end}; ${describeDependents(cluster)}`;
}

/** Says who needs the token after the bootstrap, and so what fails without it. Callers put it after the expiry time. */
export function describeDependents(cluster: TokenCluster): string {
  if (cluster.kind === "signed")
    return cluster.expiresAt === undefined
      ? "new machines and clients that use DNS need them, but members restart without them"
      : "new machines and clients that use DNS need them, and the cluster's reports postpone that time";
  return isPermanent(cluster)
    ? "members that boot with --discovery-srv need the names for as long as they run, so delete the token only when its cluster is gone"
    : "members that boot from the discovery URL restart without them, but anything that uses --discovery-srv stops working then; a token that was created with member=NAME=URL never expires";
}

/**
 * Postpones a token's expiry by `byMs`. Uses no index.
 * @throws RefusedError bad_extension.
 */
export function extendCluster(
  cluster: TokenCluster,
  byMs: number,
  now: number,
): FoundingCluster & { readonly expiresAt: number } {
  if (cluster.kind === "dns" || cluster.expiresAt === undefined)
    rejectRequest(
      "bad_extension",
      `this token ${isPermanent(cluster) ? "is permanent" : "belongs to a running cluster"} and never expires, so it needs no extension`,
    );
  const expiresAt = cluster.expiresAt + Math.round(byMs);
  if (expiresAt - now > LIFETIME_MS_MAX)
    rejectRequest(
      "bad_extension",
      `another ${formatDuration(byMs)} would keep this token for more than ten years`,
      {
        advice: "choose a shorter time",
      },
    );
  return { ...cluster, expiresAt };
}
