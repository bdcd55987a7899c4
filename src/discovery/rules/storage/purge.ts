/** Selects the tokens and tombstones that an operator deletes in bulk. Pure. */
import { RefusedError } from "#lib/errors.ts";
import { identifyClient } from "#lib/limits/client.ts";
import type { TokenCluster, Tombstone } from "../cluster.ts";
import { isCluster } from "../cluster-rules.ts";
import { classifyForEviction } from "./eviction.ts";
import { forEachCharge, getPayer } from "./stored-size.ts";

/** A token must match every filter that is set. */
export interface PurgeQuery {
  readonly networks?: readonly string[] | undefined;
  /** A tombstone has no label. */
  readonly label?: string | undefined;
  /** A tombstone's age counts from the expiry or deletion of its token. */
  readonly olderThanMs?: number | undefined;
  readonly newerThanMs?: number | undefined;
  readonly includesProtected: boolean;
  /**
   * The time of the preview, in milliseconds since 1970. Ages are measured at that time, and tokens created later do
   * not match.
   */
  readonly previewedAt?: number | undefined;
}

/** @throws RefusedError bad_parameter if the query would select the whole registry. */
export function checkPurgeQuery({ networks, label, olderThanMs, newerThanMs }: PurgeQuery): void {
  if (networks !== undefined || label !== undefined || olderThanMs || newerThanMs !== undefined) return;
  throw new RefusedError("bad_parameter", "no filter is set, so this would delete every token", {
    advice: "choose networks, a label or an age",
  });
}

/**
 * Returns `deleted` for a token that the purge deletes, `kept` for a match that is protected, and undefined if it does
 * not match.
 * @param now Milliseconds since 1970.
 */
export function evaluatePurge(
  state: TokenCluster | Tombstone,
  { networks, label, olderThanMs, newerThanMs, includesProtected, previewedAt }: PurgeQuery,
  now: number,
): "deleted" | "kept" | undefined {
  const ageMs = (previewedAt ?? now) - (isCluster(state) ? state.createdAt : state.at);
  const isCreator = networks === undefined || networks.includes(identifyClient(getPayer(state)).network);
  const isMatch =
    (previewedAt === undefined || ageMs >= 0) &&
    (isCreator || isFilledBy(state, networks)) &&
    (label === undefined || (isCluster(state) && state.label === label)) &&
    (olderThanMs === undefined || ageMs >= olderThanMs) &&
    (newerThanMs === undefined || ageMs < newerThanMs);
  if (!isMatch) return undefined;
  const standing = classifyForEviction(state, now);
  const isProtected = !isCreator || standing === "protected" || standing === "justFounded";
  return isProtected && !includesProtected ? "kept" : "deleted";
}

/**
 * Whether these networks are charged for most of a token that was created without a key. Without this check, an
 * attacker could escape a purge by creating tokens from one network and filling them from others. Such a token may also
 * belong to a victim, so the caller treats it as protected.
 */
function isFilledBy(state: TokenCluster | Tombstone, networks: readonly string[]): boolean {
  if (state.createdBy !== undefined) return false;
  let lead = 0;
  forEachCharge(state, false, (payer, bytes) => {
    lead += networks.includes(identifyClient(payer).network) ? bytes : -bytes;
  });
  return lead > 0;
}

/**
 * Parses a comma-separated list of networks. A single address is rejected, because it would select its neighbours too.
 */
export function parseNetworks(given: string): readonly string[] {
  return given.split(",").map((item) => {
    const [address = "", bits] = item.trim().split("/");
    const { network } = identifyClient(address);
    if (network.endsWith(`/${bits}`)) return network;
    const example = network.includes("/") ? network : "203.0.113.0/24";
    throw new Error(`expected an IPv4 /24 or an IPv6 /48, such as ${example}`);
  });
}
