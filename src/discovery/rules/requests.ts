/** Requests to the discovery service, independent of the protocol that carried them. Pure. */

import type { ObservedState } from "#discovery-api/messages/token-status.ts";
import type { Envelope, SignedMessage } from "#discovery-api/signed/messages.ts";
import type { Watcher } from "./admin/fleet.ts";
import type { ClusterState, DnsMember, MemberId, Protocol, Token, TokenCluster } from "./cluster.ts";
import type { TokenSettings } from "./settings.ts";

/** A member of a DNS token: `infra0=http://10.0.1.10:2380`. */
export type ListedMember = Pick<DnsMember, "name" | "peerUrl">;

/** Adds a member to a DNS token, or moves it. Without a URL, it removes the member. */
export interface MemberEdit {
  readonly name: string;
  readonly peerUrl: string | undefined;
  /**
   * The member's URL on the page from which a form was sent, or an empty string for a new member. Such an edit succeeds
   * without a change if it has been made already, and fails if somebody else has edited that member.
   */
  readonly shownUrl?: string | undefined;
}

/** Replaces all members of a DNS token. */
export interface ListEdit extends Pick<CreateRequest, "size"> {
  readonly members: readonly ListedMember[];
  /** Only the settings that are present change. One whose value is undefined returns to its default. */
  readonly settings: TokenSettings;
}

/** The client behind a request, as access.ts has identified it. */
export interface Caller {
  readonly from: string;
  /** Set if the request has forwarding headers that we do not trust. */
  readonly isRelayed?: true | undefined;
  readonly keyName?: string | undefined;
  /**
   * Throws unless the client may change this cluster. It runs inside the decision, because a custom token can be
   * created again by a different owner.
   */
  readonly authorize?: (cluster: TokenCluster) => void;
}

export interface CreateRequest
  extends Pick<TokenCluster, "ownerKeyHash" | "idempotencyHash" | "parametersHash"> {
  readonly caller?: Caller;
  /** The number of voting members. */
  readonly size: number;
  /** The settings in the spelling that the client used. `checkSettings` normalises them. */
  readonly settings?: TokenSettings;
  /** All members of a DNS token. Without any, the token is open. */
  readonly members?: readonly ListedMember[];
}

export interface RegisterRequest {
  readonly token: Token;
  readonly protocol: Protocol;
  readonly id: MemberId;
  readonly value: string;
  /** The client's normalised address. All clients on the service's own machine should appear as `127.0.0.1`. */
  readonly from: string;
  readonly isRelayed?: Caller["isRelayed"];
  /** The connection of a v3 client, if a load balancer named it (v3/kv.ts). */
  readonly connection?: string | undefined;
  /** Discovery URLs that a v2 member may have been started with. Its ID shows which one it used. */
  readonly discoveryUrls: readonly string[];
  /** The value of `--public-url`. A discovery URL outside it is never recorded. */
  readonly publicUrl?: string | undefined;
}

/** A token must match every filter that is set. */
export interface TokenQuery {
  readonly label?: string | undefined;
  readonly createdBy?: string | undefined;
  readonly domain?: string | undefined;
  /** The state of the token, or that of its cluster according to `assessCluster`, which needs the `watcher`. */
  readonly state?: ClusterState | ObservedState | undefined;
  readonly watcher?: Watcher | undefined;
  /** A result of `hashToken`. */
  readonly hash?: string | undefined;
  /** Selects the tokens that have an open refusal (see `listOpenRefusals`). */
  readonly refused?: boolean | undefined;
  /**
   * Allows the store to skip the open tokens that have no refusals, and either no members or at least their size. Those
   * only need attention for what `ObservedTokens` knows, and most tokens are like that.
   */
  readonly skipsOrdinary?: boolean | undefined;
  /** Allows the store to skip the tokens whose record, as JSON, lacks this text. */
  readonly recordText?: string | undefined;
  readonly olderThanMs?: number | undefined;
  readonly newerThanMs?: number | undefined;
  /** A result of `parseSearch`. */
  readonly words?: readonly string[] | undefined;
  /**
   * Lists the newest tokens first. Only SQLite orders its tokens by age; etcd ignores this, and uses the order of its
   * keys.
   */
  readonly isNewestFirst?: boolean | undefined;
  /** The maximum number of tokens in one page. A page may have fewer even if more tokens match. */
  readonly limit: number;
  /** Where to continue: the `next` field of the previous page. */
  readonly cursor?: string | undefined;
}

/** A result of `verifyMessage`, and its sender. */
export interface SignedRequest {
  readonly message: SignedMessage;
  readonly envelope: Envelope;
  /** The value of `--public-url`. */
  readonly publicUrl?: string | undefined;
  readonly from: string;
  /**
   * Throws unless the client may create tokens. It is a callback because only the decision knows whether the message
   * creates its token.
   */
  readonly creator: () => Caller;
}
