/** The JSON of `/admin/tokens`. Pure. */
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
