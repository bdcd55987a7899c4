/** The JSON of `/admin/tokens` and `/admin/storage`. response-schemas.ts describes each field. Pure. */
import { includesNetwork } from "#lib/includes-network.ts";
import type { ObservedState, TimeText, TokenStatus } from "./token-status.ts";

/** The most tokens in one response. */
export const PAGE_TOKENS_MAX = 500;

/** A token's cluster as it was last seen or reported. */
export interface RunningCluster {
  readonly state: ObservedState;
  readonly size: number;
  readonly answering?: number | undefined;
  /** Untrusted, so escape them before you display them. */
  readonly versions: readonly string[];
  readonly seen_at?: TimeText | undefined;
  readonly contact?: "within the minute" | "within the hour" | undefined;
}

export interface TokenSummary
  extends Pick<
    TokenStatus,
    | "kind"
    | "label"
    | "state"
    | "size"
    | "registered"
    | "proxy_count"
    | "created_at"
    | "expires_at"
    | "health"
    | "checked_at"
  > {
  readonly hash: string;
  readonly token: string;
  readonly created_by?: string | undefined;
  readonly reported_at?: TimeText | undefined;
  readonly running?: RunningCluster | undefined;
  readonly problem?: string | undefined;
  readonly advice?: string | undefined;
}

export interface TokenList {
  readonly tokens: readonly TokenSummary[];
  readonly next?: string | undefined;
}

export interface TokenDetails extends TokenSummary, TokenStatus {
  readonly url: string;
}

/** The most networks in one response. */
export const NETWORKS_MAX = 2000;

export interface NetworkUse {
  readonly network: string;
  readonly bytes: number;
  readonly rejections: number;
}

export interface StorageUse {
  readonly limit_bytes: number;
  readonly free_bytes: number;
  readonly counting?: boolean | undefined;
  readonly networks: readonly NetworkUse[];
}

/** The tokens and tombstones that a purge deletes in one network. */
export interface PurgeCount {
  readonly network: string;
  readonly tokens: number;
  readonly permanent: number;
  readonly tombstones: number;
  readonly protected: number;
  readonly bytes: number;
}

export interface PurgeResult {
  readonly networks: readonly PurgeCount[];
  readonly next?: string | undefined;
}

interface NetworkFilters {
  /** Leaves out all other networks. */
  readonly among?: readonly string[] | undefined;
  /** In KiB. */
  readonly largerThan?: number | undefined;
  readonly minRejections?: number | undefined;
}

/** Returns the networks that match every filter. Entries for keys and for unknown creators are left out. */
export function selectNetworks(
  { networks }: StorageUse,
  { among, largerThan = 0, minRejections = 0 }: NetworkFilters,
): string[] {
  return networks
    .filter((it) => it.bytes > largerThan * 1024 && it.rejections >= minRejections)
    .map(({ network }) => network)
    .filter(
      (network) => /^\S+\/\d+$/.test(network) && (among === undefined || includesNetwork(among, network)),
    );
}

/** Adds counts to the sums of their networks. */
export function addPurgeCounts(sums: Map<string, PurgeCount>, counts: readonly PurgeCount[]): void {
  for (const count of counts) {
    const { network } = count;
    const earlier = sums.get(network);
    sums.set(network, earlier === undefined ? count : { network, ...sumPurgeCounts([earlier, count]) });
  }
}

export function sumPurgeCounts(counts: readonly PurgeCount[]): Omit<PurgeCount, "network"> {
  const sum = (field: Exclude<keyof PurgeCount, "network">): number =>
    counts.reduce((total, count) => total + count[field], 0);
  return {
    tokens: sum("tokens"),
    permanent: sum("permanent"),
    tombstones: sum("tombstones"),
    protected: sum("protected"),
    bytes: sum("bytes"),
  };
}
