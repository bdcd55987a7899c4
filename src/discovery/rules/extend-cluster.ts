/** The rule for postponing a token's expiry. Pure. */
import { formatDuration } from "#lib/flags/flags.ts";
import type { TokenCluster } from "./cluster.ts";
import { rejectRequest } from "./rejection.ts";

/** Ten years. A longer lifetime is assumed to be a mistake. */
export const LIFETIME_MS_MAX = 87_600 * 3_600_000;

/**
 * Postpones a token's expiry by `byMs`. Uses no index.
 * @throws RefusedError bad_extension.
 */
export function extendCluster(
  cluster: TokenCluster,
  byMs: number,
  now: number,
): TokenCluster & { readonly expiresAt: number } {
  if (cluster.expiresAt === undefined)
    rejectRequest(
      "bad_extension",
      `this token ${cluster.domain === undefined ? "belongs to a running cluster" : `owns the domain ${cluster.domain}`} and never expires, so it needs no extension`,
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
