/** The JSON of `/admin/tokens` and `/admin/storage`. Pure. */
import type { TokenStatus } from "./token-status.ts";

/** The most tokens in one response. */
export const PAGE_TOKENS_MAX = 500;

export interface TokenSummary
  extends Pick<
    TokenStatus,
    "label" | "state" | "size" | "registered" | "created_at" | "expires_at" | "health" | "checked_at"
  > {
  /** The name of the token in the log. */
  readonly hash: string;
  readonly token: string;
  /** The name of the key that created the token. */
  readonly created_by?: string | undefined;
  /** The time of the cluster's last report. RFC 3339. */
  readonly reported_at?: string | undefined;
  /** Why the cluster does not form or is not healthy, as far as the service knows. */
  readonly problem?: string | undefined;
  /** The remedy for the problem, if the service knows one. */
  readonly advice?: string | undefined;
}

export interface TokenList {
  readonly tokens: readonly TokenSummary[];
  /** The `cursor` for the next request. Absent at the end. */
  readonly next?: string | undefined;
}

export interface TokenDetails extends TokenSummary, TokenStatus {
  /** The discovery URL. */
  readonly url: string;
}

/** The most networks in one response. */
export const NETWORKS_MAX = 2000;

export interface NetworkUse {
  /** An IPv4 /24, an IPv6 /48, or `key NAME`. It is empty for tokens whose creator is unknown. */
  readonly network: string;
  readonly bytes: number;
  /** The requests and connections that this front end's limits have rejected since its start. */
  readonly rejections: number;
}

export interface StorageUse {
  readonly limit_bytes: number;
  readonly free_bytes: number;
  /** Set while the front end is still counting the stored tokens, so that the figures are too low. */
  readonly counting?: boolean | undefined;
  /** The largest comes first. */
  readonly networks: readonly NetworkUse[];
}

/** The tokens and tombstones that a purge deletes in one network. */
export interface PurgeCount {
  readonly network: string;
  readonly tokens: number;
  /** How many of those tokens are permanent. Version 0.4 omits it. */
  readonly permanent?: number | undefined;
  readonly tombstones: number;
  /** The matches that are kept because they are protected. */
  readonly protected: number;
  /** The storage that the deletion frees. */
  readonly bytes: number;
}

export interface PurgeResult {
  readonly networks: readonly PurgeCount[];
  /** The `cursor` for the next request. Absent at the end. */
  readonly next?: string | undefined;
}

export interface NetworkFilters {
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
    .filter((network) => /^\S+\/\d+$/.test(network) && (among?.includes(network) ?? true));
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
    counts.reduce((total, count) => total + (count[field] ?? 0), 0);
  return {
    tokens: sum("tokens"),
    permanent: sum("permanent"),
    tombstones: sum("tombstones"),
    protected: sum("protected"),
    bytes: sum("bytes"),
  };
}
