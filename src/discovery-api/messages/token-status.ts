/**
 * The JSON of `GET /TOKEN?status`. Pure.
 *
 * These types are part of the public API, so they are not inferred from response-schemas.ts, which describes each field.
 */

/** A time in the format of RFC 3339. */
export type TimeText = string;

export interface StatusMember {
  readonly id: string;
  /** Untrusted, so escape it before you display it. */
  readonly name: string;
  readonly peer_urls: readonly string[];
  readonly published_url?: string | undefined;
  readonly client_urls?: readonly string[];
  readonly rank: number;
  readonly role: "member" | "learner" | "proxy";
  readonly registered_at?: TimeText | undefined;
  readonly from?: string | undefined;
  readonly unconfirmed?: boolean | undefined;
  readonly condition?:
    | "leader"
    | "follower"
    | "learner"
    | "starting"
    | "stuck"
    | "no-leader"
    | "failed"
    | "unreachable"
    | "unknown";
  /** Untrusted, so escape it before you display it. */
  readonly error?: string | undefined;
  readonly version?: string | undefined;
  readonly db_bytes?: number | undefined;
  readonly alarms?: readonly string[] | undefined;
  readonly certificate_expires_at?: TimeText | undefined;
}

export interface WaitingMember {
  readonly name: string;
  readonly since: TimeText;
}

export interface StatusRefusal {
  readonly time: TimeText;
  readonly name: string;
  readonly address: string;
  readonly reason: string;
  readonly resolved?: boolean | undefined;
}

/** A machine's own statement that it is waiting or has a problem. */
export interface StatusAnnouncement {
  /** Untrusted, so escape it before you display it. */
  readonly name: string;
  readonly peer_urls: readonly string[];
  readonly agent_port?: number | undefined;
  readonly kind: string;
  /** Untrusted, so escape it before you display it. */
  readonly reason: string;
  readonly time: TimeText;
}

/** The service's own summary of a signed token. It carries no signatures, so machines read `?signed` instead. */
export interface StatusSigned {
  readonly found_until?: TimeText | undefined;
  readonly generation?: number | undefined;
  readonly sequence?: number | undefined;
  readonly reported_at?: TimeText | undefined;
}

export type ObservedState = "healthy" | "degraded" | "silent" | "superseded" | "unobserved";
export type ObservedCondition =
  "answers" | "failing" | "down" | "stranger" | "unstarted" | "absent" | "unknown";

export interface StatusObservedMember {
  readonly id?: string | undefined;
  /** Untrusted, so escape it before you display it. The same goes for the URLs. */
  readonly name: string;
  readonly peer_urls: readonly string[];
  readonly client_urls: readonly string[];
  readonly role: "member" | "learner";
  readonly condition: ObservedCondition;
  readonly version?: string | undefined;
  readonly checked?: boolean | undefined;
  readonly leader?: boolean | undefined;
  readonly db_bytes?: number | undefined;
  readonly alarms?: readonly string[] | undefined;
}

/** What the service has seen of the cluster of an open token or a DNS token. */
export interface StatusObserved {
  readonly state: ObservedState;
  readonly source?: "service" | "sync" | undefined;
  readonly seen_at?: TimeText | undefined;
  readonly problem?: string | undefined;
  readonly offered_cluster_id?: string | undefined;
  readonly members: readonly StatusObservedMember[];
}

/** The response to an edit of a DNS token. */
export interface MemberChange {
  readonly change: "added" | "moved" | "unchanged" | "removed";
  readonly name: string;
  readonly published_url: string;
  readonly steps: readonly string[];
  /** The token's warnings. Absent within a ListChange, which has them once. */
  readonly warnings?: readonly string[] | undefined;
}

/** A setting that an edit has changed. An absent value stands for the default. */
export interface SettingChange {
  readonly name: string;
  readonly from?: string | undefined;
  readonly to?: string | undefined;
}

/** The response to changing a token's settings. */
export interface SettingsChange {
  readonly settings: readonly SettingChange[];
  readonly warnings: readonly string[];
}

/** The response to replacing the list of a DNS token. */
export interface ListChange {
  readonly changed: boolean;
  readonly members: readonly MemberChange[];
  readonly settings: readonly SettingChange[];
  readonly steps: readonly string[];
  readonly warnings: readonly string[];
}

/** `/openapi.json` describes each field. */
export interface TokenStatus {
  readonly kind: "open" | "dns" | "signed";
  readonly state: "waiting" | "complete";
  readonly label?: string | undefined;
  readonly size: number;
  readonly registered: number;
  readonly proxy_count: number;
  readonly created_at: TimeText;
  readonly expires_at?: TimeText | undefined;
  readonly health?: "forming" | "healthy" | "degraded" | "down" | "split" | "silent" | undefined;
  readonly checked_at?: TimeText | undefined;
  readonly settings?: Readonly<Record<string, string | number | boolean>> | undefined;
  readonly summary: string;
  readonly missing: number;
  readonly members: readonly StatusMember[];
  readonly waiting: readonly WaitingMember[];
  readonly warnings: readonly string[];
  readonly refusals: readonly StatusRefusal[];
  readonly initial_cluster?: string | undefined;
  readonly domain?: string | undefined;
  readonly client_port: number;
  readonly client_scheme?: "http" | "https" | undefined;
  readonly client_endpoints?: readonly string[] | undefined;
  readonly client_url?: string | undefined;
  readonly client_url_problem?: string | undefined;
  readonly permanent: boolean;
  /** Set while a token that was restored from a backup takes no new founders. */
  readonly paused?: true | undefined;
  readonly lifetime: string;
  readonly cluster_id?: string | undefined;
  readonly observed?: StatusObserved | undefined;
  readonly problems?: readonly string[] | undefined;
  readonly last_backup_at?: TimeText | undefined;
  readonly announcements?: readonly StatusAnnouncement[] | undefined;
  readonly signed?: StatusSigned | undefined;
}
