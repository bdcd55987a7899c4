/** The parameters and results of `DiscoveryClient`. They are public, so they use none of Node's types. */
import type { TokenDetails } from "#discovery-api/messages/admin-api.ts";
import type { ObservedState } from "#discovery-api/messages/token-status.ts";

export interface DiscoveryClientOptions {
  /** A key for creating tokens, an admin key or a token's owner key. It is sent only to the server. */
  readonly key?: string | undefined;
  /**
   * The timeout for each request, in milliseconds; 10,000 by default. Waiting for members has no timeout, so use a
   * `signal` for that.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * Paths of PEM files. `caFile` replaces the system's CAs. `certFile` and `keyFile` are a client certificate and its
   * key.
   */
  readonly tls?: Partial<Record<"caFile" | "certFile" | "keyFile", string | undefined>> | undefined;
  /** The name to expect in the certificate, if the URLs have another host. `register` and `waitUntilComplete` ignore it. */
  readonly serverName?: string | undefined;
}

export interface CallOptions {
  /** Cancels the call, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

export interface WaitOptions extends CallOptions {
  /** Called at the start and after each change, with the names of the members that have registered, in order. */
  readonly onProgress?:
    | ((progress: { readonly size: number; readonly names: readonly string[] }) => void)
    | undefined;
  /** Called when a request has failed and will be repeated after `delayMs` milliseconds. */
  readonly onRetry?: ((reason: string, delayMs: number) => void) | undefined;
}

/** The settings that a token's creator chooses. */
export interface TokenOptions {
  /** A label that helps the operator find the token, such as `team-a`. */
  readonly label?: string | undefined;
  /** A domain of your own for the SRV records. The service must allow it with `--dns-allow-domain`. */
  readonly domain?: string | undefined;
  /** The port in the client SRV records; the service's `--dns-client-port` by default. */
  readonly clientPort?: number | undefined;
  /** `http` or `https`, for the client SRV records; that of the peer URLs by default. A signed token does not take it. */
  readonly clientScheme?: string | undefined;
  /**
   * Where the client records lead: `peer`, the default, for the hosts of the members' peer URLs, or `advertised` for their
   * client URLs. A signed token does not take it.
   */
  readonly clientHost?: string | undefined;
  /** The name that members and clients pass as `--discovery-srv-name`. */
  readonly srvName?: string | undefined;
  /** Whether the service may look at the running cluster; true by default. A signed token does not take it. */
  readonly follow?: boolean | undefined;
}

/** An undefined setting stays as it is, and "" or 0 restores its default. */
export type SettingsEdit = Pick<TokenOptions, "clientPort" | "clientScheme" | "clientHost" | "follow">;

/** All members of a DNS token. In an edit, an undefined setting stays as it is, and "" or 0 restores its default. */
export interface MemberList extends TokenOptions {
  /** Each member as `NAME=PEER_URL`. */
  readonly members: readonly string[];
}

export interface NewToken extends TokenOptions {
  /** The number of voting members, usually 3 or 5. */
  readonly size: number;
  /** Creates a DNS token with these members, each as `NAME=PEER_URL`. Their number must equal `size`. */
  readonly members?: readonly string[] | undefined;
  /**
   * A secret of 32 to 255 characters, such as a UUID. A call with the same key and settings returns the same token. A DNS
   * token even returns if its list has changed, or if the service has lost it.
   */
  readonly idempotencyKey?: string | undefined;
  /** Asks for an owner key. The token's URL is then no longer enough to edit or delete it. */
  readonly ownerKey?: boolean | undefined;
  /** Creates a signed token, for `quorate join`. The client generates its secret, and never sends it. */
  readonly signed?: boolean | undefined;
  /** How long machines may found the cluster of a signed token, in milliseconds; 24 hours by default. */
  readonly foundingWindowMs?: number | undefined;
}

export interface CreatedToken {
  /** The discovery URL, for etcd's `--discovery`, or a signed token's join URL. Keep it secret, because it lets anyone register. */
  readonly url: string;
  /**
   * Only set if you have asked for one, or the service runs with `--require-owner-key`. The service returns it again only
   * for the same `idempotencyKey`.
   */
  readonly ownerKey: string | undefined;
  /** The service's advice, for example about a size of 1. */
  readonly warning: string | undefined;
}

export interface RestoredToken extends TokenDetails {
  /** A new owner key, if the token needs one and the old one was lost. Pass it on to the owner. */
  readonly ownerKey: string | undefined;
}

export interface DiscoveryMember {
  /** etcd's `--name`, unique in the cluster. */
  readonly name: string;
  /** etcd's `--initial-advertise-peer-urls`, such as `["http://10.0.1.10:2380"]`. */
  readonly peerUrls: readonly string[];
}

export interface CompleteCluster {
  /** The voting members, in the order of their registration. */
  readonly members: readonly DiscoveryMember[];
  /** The value for etcd's `--initial-cluster`. */
  readonly initialCluster: string;
  /** The value for etcd's `--initial-cluster-token`. */
  readonly initialClusterToken: string;
}

export interface Registration extends CompleteCluster {
  /**
   * Whether the member had registered before this call. If it has run since then and lost its data, it must not start
   * with this result.
   */
  readonly wasRegistered: boolean;
}

export interface TokenFilters {
  readonly label?: string | undefined;
  /** The name of the key that created the token. */
  readonly createdBy?: string | undefined;
  /** The `domain` that the token was created with. */
  readonly domain?: string | undefined;
  /** The state of the token, or of its running cluster. */
  readonly state?: "waiting" | "complete" | ObservedState | undefined;
  /** Only tokens with a rejected member that has not registered since. */
  readonly refused?: boolean | undefined;
  /** The token's minimum age, in milliseconds. */
  readonly olderThanMs?: number | undefined;
  /** The token's maximum age, in milliseconds. */
  readonly newerThanMs?: number | undefined;
  /** The maximum number of tokens to return; 1,000 by default. */
  readonly limit?: number | undefined;
}

/** A token must match every filter that is set, and at least one must be set. */
export interface PurgeRequest extends Pick<TokenFilters, "label" | "olderThanMs" | "newerThanMs"> {
  /** IPv4 /24 and IPv6 /48 networks or wider ones, such as `203.0.113.0/24`. An empty list matches nothing. */
  readonly networks?: readonly string[] | undefined;
  /** Only tokens whose cluster was seen running, and has been silent for this many milliseconds. */
  readonly silentForMs?: number | undefined;
  /** Also deletes the tokens that eviction would keep, such as those in the middle of a bootstrap. */
  readonly includeProtected?: boolean | undefined;
  /** Without this, the purge only counts what it would delete. */
  readonly confirm?: boolean | undefined;
}
