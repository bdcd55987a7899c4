/** The JSON of `/admin/tokens` and `/admin/storage`. The rules in token-status.ts apply to every exported interface. Pure. */
import type { TimeText, TokenStatus } from "./token-status.ts";

/** The most tokens in one response. */
export const PAGE_TOKENS_MAX = 500;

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
  /** Hash of the token, which identifies it in the log. */
  readonly hash: string;
  /** The token itself. */
  readonly token: string;
  /** Name of the key that created the token. */
  readonly created_by?: string | undefined;
  /** Time of the last report. */
  readonly reported_at?: TimeText | undefined;
  /** The reason why the cluster does not form, or is not healthy. */
  readonly problem?: string | undefined;
  /** The next step for the operator. It is absent if the service knows no remedy. */
  readonly advice?: string | undefined;
}

export interface TokenList {
  /** One page of tokens; may be empty even if more pages follow. */
  readonly tokens: readonly TokenSummary[];
  /** The `cursor` for the next request; absent at the end. */
  readonly next?: string | undefined;
}

export interface TokenDetails extends TokenSummary, TokenStatus {
  /** Discovery URL, or the URL of a signed token's page. */
  readonly url: string;
}

/** The most networks in one response. */
export const NETWORKS_MAX = 2000;

export interface NetworkUse {
  /** An IPv4 /24, an IPv6 /48, or `key NAME`. It is empty for tokens whose creator is unknown. */
  readonly network: string;
  /** Storage that the tokens created by this network take. */
  readonly bytes: number;
  /** Requests and connections that this front end's limits have rejected since its start. */
  readonly rejections: number;
}

export interface StorageUse {
  /** The storage limit. */
  readonly limit_bytes: number;
  /** Room for new tokens, including the part that needs a key. */
  readonly free_bytes: number;
  /** True while the tokens are still being counted, so that the figures are too low. */
  readonly counting?: boolean | undefined;
  /** The networks that use the storage, largest first. */
  readonly networks: readonly NetworkUse[];
}

/** The tokens and tombstones that a purge deletes in one network. */
export interface PurgeCount {
  /** An IPv4 /24, an IPv6 /48, or `key NAME`. */
  readonly network: string;
  /** Tokens that were deleted, or would be without `confirm`. */
  readonly tokens: number;
  /** How many of those tokens are permanent. */
  readonly permanent: number;
  /** Tombstones that were deleted, or would be without `confirm`. */
  readonly tombstones: number;
  /** Matches that are kept because they are protected. */
  readonly protected: number;
  /** Storage that the deletion frees. */
  readonly bytes: number;
}

export interface PurgeResult {
  /** The matches of this request, by network; may be empty even if more pages follow. */
  readonly networks: readonly PurgeCount[];
  /** The `cursor` for the next request; absent at the end. */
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
    counts.reduce((total, count) => total + count[field], 0);
  return {
    tokens: sum("tokens"),
    permanent: sum("permanent"),
    tombstones: sum("tombstones"),
    protected: sum("protected"),
    bytes: sum("bytes"),
  };
}
