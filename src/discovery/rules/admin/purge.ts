/** Selects the tokens and tombstones that an operator deletes in bulk. Pure. */

import ipaddr from "ipaddr.js";
import { RefusedError } from "#lib/errors.ts";
import { includesNetwork } from "#lib/includes-network.ts";
import { identifyClient } from "#lib/limits/client.ts";
import { isComplete, listRegisteredVoters, type TokenRecord } from "../cluster.ts";
import { hasReported } from "../current-members.ts";
import type { Assessment } from "../follow/judge-observation.ts";
import { isFollowable } from "../follow/known-members.ts";
import { computeFootprint } from "../footprint.ts";
import { isCluster, isExpired } from "../token-state.ts";
import { assessCluster, type Watcher } from "./fleet.ts";

const MINUTE_MS = 60_000;
/** How long a token counts as in use after its creation, after a registration, and after the last founder's. */
const IN_USE_MS = { unused: 15 * MINUTE_MS, waiting: 24 * 60 * MINUTE_MS, complete: MINUTE_MS };

/** A wider range is probably a typing error. */
const RANGE_BITS_MIN = 8;

/** A token must match every filter that is set. */
export interface PurgeQuery {
  readonly networks?: readonly string[] | undefined;
  /** A tombstone has no label. */
  readonly label?: string | undefined;
  /** A tombstone's age counts from the expiry or deletion of its token. */
  readonly olderThanMs?: number | undefined;
  readonly newerThanMs?: number | undefined;
  /** See `Assessment.silentSince`. */
  readonly silentForMs?: number | undefined;
  readonly watcher?: Watcher | undefined;
  readonly includesProtected: boolean;
  /**
   * The time of the preview, in milliseconds since 1970. Ages are measured at that time, and tokens created later do
   * not match.
   */
  readonly previewedAt?: number | undefined;
}

/** @throws RefusedError bad_parameter if the query would select the whole registry. */
export function checkPurgeQuery({
  networks,
  label,
  olderThanMs,
  newerThanMs,
  silentForMs,
}: PurgeQuery): void {
  if (olderThanMs || [networks, label, newerThanMs, silentForMs].some((it) => it !== undefined)) return;
  throw new RefusedError("bad_parameter", "no filter is set, so this would delete every token", {
    advice: "choose a label or networks",
  });
}

/**
 * Returns `deleted` for a token that the purge deletes, `kept` for a match that is protected, and undefined if it does
 * not match.
 * @param now Milliseconds since 1970.
 */
export function evaluatePurge(
  state: TokenRecord,
  {
    networks,
    label,
    olderThanMs,
    newerThanMs,
    silentForMs,
    watcher,
    includesProtected,
    previewedAt,
  }: PurgeQuery,
  now: number,
): "deleted" | "kept" | undefined {
  const ageMs = (previewedAt ?? now) - (isCluster(state) ? state.createdAt : state.at);
  const { network, protectedUntil } = computeFootprint(state);
  const isMatch =
    (previewedAt === undefined || ageMs >= 0) &&
    (networks === undefined || includesNetwork(networks, network)) &&
    (label === undefined || (isCluster(state) && state.settings.label === label)) &&
    (olderThanMs === undefined || ageMs >= olderThanMs) &&
    (newerThanMs === undefined || ageMs < newerThanMs);
  if (!isMatch) return undefined;
  // A signed token is protected by its footprint for as long as its cluster reports.
  const assessment = isFollowable(state) ? assessCluster(state, now, watcher) : undefined;
  if (silentForMs !== undefined && (assessment?.silentSince ?? now) > (previewedAt ?? now) - silentForMs)
    return undefined;
  const isProtected =
    state.createdBy !== undefined ||
    now < protectedUntil ||
    isBootstrapping(state, now) ||
    mayBeRunning(assessment);
  return isProtected && !includesProtected ? "kept" : "deleted";
}

/** The oldest tokens usually belong to production clusters, so a filter by age must not take those that were running lately. */
function mayBeRunning(assessment: Assessment | undefined): boolean {
  return (
    assessment?.state === "healthy" || (assessment?.fault !== undefined && assessment.fault.kind !== "silent")
  );
}

/** Whether a cluster may be starting from this token. A purge skips it, because a filter can also match innocent users. */
function isBootstrapping(state: TokenRecord, now: number): boolean {
  if (!isCluster(state) || isExpired(state, now) || hasReported(state)) return false;
  const founders = state.kind === "dns" ? [] : listRegisteredVoters(state);
  const times = founders.map(({ registeredAt }) => registeredAt);
  if (times.length === 0) return now - state.createdAt < IN_USE_MS.unused;
  const inUseMs = isComplete(state) && state.kind === "open" ? IN_USE_MS.complete : IN_USE_MS.waiting;
  return now - Math.max(...times) < inUseMs;
}

/**
 * Parses a comma-separated list of networks, or of wider ranges such as a provider's IPv6 /32. A single address is
 * rejected, because it would select its neighbours too.
 */
export function parseNetworks(given: string): readonly string[] {
  return given.split(",").map((item) => {
    const [address = "", bits] = item.trim().split("/");
    const { network } = identifyClient(address);
    if (network.endsWith(`/${bits}`)) return network;
    const range = network.replace(/\/\d+$/, `/${bits}`);
    if (isWiderRange(range, network)) return range;
    const example = network.includes("/") ? network : "203.0.113.0/24";
    throw new Error(
      `expected an IPv4 network from /8 to /24 or an IPv6 network from /8 to /48, such as ${example}`,
    );
  });
}

/** Whether the range begins with the network, and contains others too. */
function isWiderRange(range: string, network: string): boolean {
  if (!ipaddr.isValidCIDR(range)) return false;
  const [address, bits] = ipaddr.parseCIDR(range);
  const [, networkBits] = ipaddr.parseCIDR(network);
  const family = address.kind() === "ipv4" ? ipaddr.IPv4 : ipaddr.IPv6;
  const isFirst = family.networkAddressFromCIDR(range).toString() === address.toString();
  return isFirst && bits >= RANGE_BITS_MIN && bits < networkBits;
}
