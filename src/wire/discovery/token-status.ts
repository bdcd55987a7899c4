/**
 * The JSON of `GET /TOKEN?status`. Pure.
 *
 * A field is declared only here. `npm run generate` derives `/openapi.json`, the reference page and the client's
 * schemas from these interfaces, and publishes the first sentence of each comment. A new field must be optional, because
 * older services do not send it.
 */

/** A time in the format of RFC 3339. */
export type TimeText = string;

export interface StatusMember {
  /** etcd's member ID in hex; empty in a DNS token, which never learns it. */
  readonly id: string;
  /** The member's name; untrusted, so escape it before you display it. */
  readonly name: string;
  /** URLs for other members. */
  readonly peer_urls: readonly string[];
  /** In a DNS token, the peer URL that etcd reads from the SRV records. */
  readonly published_url?: string | undefined;
  /** URLs for clients; absent until the cluster has reported the member. The list is empty until that member has started. */
  readonly client_urls?: readonly string[];
  /** Position in the list, from 0. */
  readonly rank: number;
  /** A proxy registered after the cluster was full. */
  readonly role: "member" | "learner" | "proxy";
  /** Time of the registration; absent for a reported member, and in a DNS token. */
  readonly registered_at?: TimeText | undefined;
  /** Address that the registration came from. It is absent whenever `registered_at` is. */
  readonly from?: string | undefined;
  /**
   * True for a founder that may still register after the token is complete. That is a v2 founder that has not
   * confirmed a registration.
   */
  readonly unconfirmed?: boolean | undefined;
  /** The member's state at the last check; unknown while the cluster is silent. Only a reported member has one. */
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
  /** The last error of a failed member; untrusted, so escape it before you display it. */
  readonly error?: string | undefined;
  /** etcd version. This field and the next three come from the last health check, if the member reported them. */
  readonly version?: string | undefined;
  /** Size of its database. */
  readonly db_bytes?: number | undefined;
  /** The alarms that it has raised. */
  readonly alarms?: readonly string[] | undefined;
  /** Expiry of its peer or server certificate, whichever is earlier. */
  readonly certificate_expires_at?: TimeText | undefined;
}

export interface WaitingMember {
  /** The member's name. */
  readonly name: string;
  /** Time of its registration. */
  readonly since: TimeText;
}

export interface StatusRefusal {
  /** Time of the rejection. */
  readonly time: TimeText;
  /** The member's name, or empty. */
  readonly name: string;
  /** The client's address. */
  readonly address: string;
  /** The error that the client got. */
  readonly reason: string;
}

/** A machine's own statement that it is waiting or has a problem. */
export interface StatusAnnouncement {
  /** The machine's name; untrusted, so escape it before you display it. */
  readonly name: string;
  /** The machine's addresses. */
  readonly peer_urls: readonly string[];
  /** Port of the machine's agent. */
  readonly agent_port?: number | undefined;
  /** The kind of announcement, such as `waiting`, `no-quorum` or `split`. */
  readonly kind: string;
  /** The machine's explanation; untrusted, so escape it before you display it. */
  readonly reason: string;
  /** When the machine last repeated it. */
  readonly time: TimeText;
}

/** The service's own summary of a signed token. It carries no signatures, so machines read `?signed` instead. */
export interface StatusSigned {
  /** End of the founding window. It is absent if the token was created for a running cluster. */
  readonly found_until?: TimeText | undefined;
  /** Generation of the last report. It is absent before the first report, like the fields below. */
  readonly generation?: number | undefined;
  /** Sequence of the last report. */
  readonly sequence?: number | undefined;
  /** Time of the last report. */
  readonly reported_at?: TimeText | undefined;
}

/** The response to an edit of a DNS token. */
export interface MemberChange {
  /** The effect of the edit on the member. */
  readonly change: "added" | "moved" | "unchanged" | "removed";
  /** The member's name. */
  readonly name: string;
  /** The peer URL that etcd reads from the SRV records, or did until the removal. */
  readonly published_url: string;
  /** The steps that remain for the cluster, because the edit only changes DNS. */
  readonly steps: readonly string[];
}

export interface TokenStatus {
  /** Whether members register, the owner lists them, or the cluster reports them. Version 0.5 omits it. */
  readonly kind?: "open" | "dns" | "signed" | undefined;
  /** Complete once all members have registered, are listed or have been reported; `health` describes a running cluster. */
  readonly state: "waiting" | "complete";
  /** The creator's label. */
  readonly label?: string | undefined;
  /** Wanted number of voting members. */
  readonly size: number;
  /** Number of registrations, or of reported voting members. The registrations include proxies. */
  readonly registered: number;
  /** Number of machines that have registered as proxies, whether or not they still run. Version 0.5 omits it. */
  readonly proxy_count?: number | undefined;
  /** Time of creation. */
  readonly created_at: TimeText;
  /** Time of expiry; absent if the token never expires. */
  readonly expires_at?: TimeText | undefined;
  /** The running cluster's health; absent until it has reported, or announced a fault. */
  readonly health?: "forming" | "healthy" | "degraded" | "down" | "split" | "silent" | undefined;
  /** Time at which a member last checked the cluster. */
  readonly checked_at?: TimeText | undefined;
  /** The state in words. */
  readonly summary: string;
  /** Number of members that can still join. Only voting members count. */
  readonly missing: number;
  /** The members of the last report, or else the registrations. */
  readonly members: readonly StatusMember[];
  /** The members that wait for the missing ones. */
  readonly waiting: readonly WaitingMember[];
  /** Risky settings. */
  readonly warnings: readonly string[];
  /** The last ten rejected registrations, oldest first. */
  readonly refusals: readonly StatusRefusal[];
  /** Value for etcd's --initial-cluster, once complete. */
  readonly initial_cluster?: string | undefined;
  /** Value for etcd's --discovery-srv. It is absent if the token has no name in the DNS. */
  readonly domain?: string | undefined;
  /** Port in the client SRV records. The start commands use it too. */
  readonly client_port: number;
  /** Whether the token has a member list or a domain, and so never expires. Such a token is never evicted either. */
  readonly permanent: boolean;
  /** Until when the token and its DNS names last, and who needs them, in words. */
  readonly lifetime: string;
  /** etcd's cluster ID in hex, if known. It is known once the cluster has reported or all its founders have registered. */
  readonly cluster_id?: string | undefined;
  /** Why the cluster is not healthy, the worst first. It is absent whenever `health` is. */
  readonly problems?: readonly string[] | undefined;
  /** Time of the newest good backup. */
  readonly last_backup_at?: TimeText | undefined;
  /** Machines that wait or are in trouble; absent for an open token. */
  readonly announcements?: readonly StatusAnnouncement[] | undefined;
  /** Details of a signed token; absent for an open token. */
  readonly signed?: StatusSigned | undefined;
}
