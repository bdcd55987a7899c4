/** The JSON of `GET /TOKEN?status`, and the other places that tell a token's lifetime. Pure. */

/** The responses of `/new` and `?domain` have the status's `lifetime` in this header. */
export const LIFETIME_HEADER = "X-Quorate-Lifetime";

/** The TXT record at a token's domain has this string if the token, and so its names, will expire. */
export const EXPIRING_TXT = "expires=true";

export interface StatusMember {
  readonly id: string;
  readonly name: string;
  readonly peer_urls: readonly string[];
  /** The position in `members`, from 0. */
  readonly rank: number;
  readonly role: "member" | "learner" | "proxy";
  /** Present for a reported member. Empty until that member has started. */
  readonly client_urls?: readonly string[];
  /** RFC 3339. Absent for a reported member, and for a declared member that has not registered yet. */
  readonly registered_at?: string | undefined;
  /** The client's address. Absent for a reported member, and for a declared member that has not registered yet. */
  readonly from?: string | undefined;
  /** True for a declared or v2 founder that has not confirmed a registration, and so may register although it is listed. */
  readonly unconfirmed?: boolean | undefined;
  /** Present for a reported member, and `unknown` while its cluster is silent. */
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
  /** The last error of a failed member. */
  readonly error?: string | undefined;
  /** This field and the next three come from the last health check, if the member reported them. */
  readonly version?: string | undefined;
  readonly db_bytes?: number | undefined;
  readonly alarms?: readonly string[] | undefined;
  /** RFC 3339. */
  readonly certificate_expires_at?: string | undefined;
}

export interface StatusRefusal {
  /** RFC 3339. */
  readonly time: string;
  /** Empty if the value contained no name. */
  readonly name: string;
  readonly address: string;
  readonly reason: string;
}

/** A machine's own statement that it is waiting or has a problem. */
export interface StatusAnnouncement {
  readonly name: string;
  readonly peer_urls: readonly string[];
  readonly agent_port?: number | undefined;
  /** Such as `waiting`, `no-quorum` or `split`. */
  readonly kind: string;
  readonly reason: string;
  readonly time: string;
}

/** The service's own summary of a signed token. It carries no signatures, so machines read `?signed` instead. */
export interface StatusSigned {
  /** The end of the founding window. RFC 3339. Absent if the token was created for a running cluster. */
  readonly found_until?: string | undefined;
  /** Absent before the first report, like the fields below. */
  readonly generation?: number | undefined;
  readonly sequence?: number | undefined;
  /** RFC 3339. */
  readonly reported_at?: string | undefined;
}

export interface TokenStatus {
  /** `waiting` until `size` members have registered or the cluster has reported, then `complete`. */
  readonly state: "waiting" | "complete";
  readonly label?: string | undefined;
  /** The state as a human-readable phrase. */
  readonly summary: string;
  /** The wanted number of voting members. */
  readonly size: number;
  /** The number of voting members in the last report, or else of all registrations, including proxies. */
  readonly registered: number;
  /** The number of voting members that can still join. */
  readonly missing: number;
  /** The members of the last report, or else the registrations. */
  readonly members: readonly StatusMember[];
  /** The members that are waiting for the missing ones. `since` is RFC 3339. */
  readonly waiting: readonly { readonly name: string; readonly since: string }[];
  readonly warnings: readonly string[];
  /** The last ten rejected registrations, oldest first. */
  readonly refusals: readonly StatusRefusal[];
  /** The value for etcd's `--initial-cluster`; absent while incomplete. */
  readonly initial_cluster?: string | undefined;
  /** The domain for `--discovery-srv`, as in `?domain`. Absent if the token has no name in the DNS. */
  readonly domain?: string | undefined;
  /** The port in the client SRV records and the start commands. */
  readonly client_port: number;
  /** RFC 3339. */
  readonly created_at: string;
  /** RFC 3339. Absent if the token never expires. */
  readonly expires_at?: string | undefined;
  /** Whether the token has declared members or a domain, and so never expires and is never evicted. Version 0.4 omits it. */
  readonly permanent?: boolean | undefined;
  /** Until when the token and its DNS names last, and who needs them, as a sentence. Version 0.4 omits it. */
  readonly lifetime?: string | undefined;
  /** Lower-case hex. Absent until the cluster has reported or all its founders have registered. */
  readonly cluster_id?: string | undefined;
  /** Absent until the cluster has reported, like the three fields below. */
  readonly health?: "forming" | "healthy" | "degraded" | "down" | "split" | "silent" | undefined;
  /** When a member last checked the cluster. RFC 3339. */
  readonly checked_at?: string | undefined;
  /** Why the cluster is not healthy, the worst first. */
  readonly problems?: readonly string[] | undefined;
  /** RFC 3339. */
  readonly last_backup_at?: string | undefined;
  /** Absent for an open token. */
  readonly signed?: StatusSigned | undefined;
  /** Absent for an open token. */
  readonly announcements?: readonly StatusAnnouncement[] | undefined;
}
