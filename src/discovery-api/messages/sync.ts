/** The JSON of `POST /TOKEN/_config/sync`, with which `quorate token sync` tells the service what the members say. Pure. */
import type { TokenStatus } from "./token-status.ts";

/** Below the token's URL. No custom token has `_config` in its name, so the path has only one meaning. */
export const SYNC_PATH = "_config/sync";

export interface SyncMember {
  readonly id: string;
  readonly name: string;
  readonly peer_urls: readonly string[];
  readonly client_urls: readonly string[];
  readonly is_learner: boolean;
}

export interface SyncAnswer {
  readonly url: string;
  readonly member_id: string;
  readonly version?: string | undefined;
}

/** A member list, and everybody who has given it. */
export interface SyncView {
  readonly cluster_id: string;
  readonly members: readonly SyncMember[];
  readonly answers: readonly SyncAnswer[];
}

/** The client carries this from one request to the next, so that any front end can tell how long a silence has lasted. */
export interface SyncMemory {
  readonly silent: readonly { readonly address: string; readonly since: number }[];
  readonly lost_since?: number | undefined;
}

export interface SyncRequest {
  readonly views: readonly SyncView[];
  readonly switch_to?: string | undefined;
  readonly memory?: SyncMemory | undefined;
}

export interface SyncResult {
  readonly outcome: "seen" | "silent" | "other-cluster" | "overruled";
  readonly memory?: SyncMemory | undefined;
  readonly status: TokenStatus;
}
