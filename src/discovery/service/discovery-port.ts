/** The interface that HTTP, gRPC and DNS use. service.ts implements it. Every result is already durable. */

import type { ChangeListener, SyncListeners } from "../registry/change-listeners.ts";
import type { HealthCounts } from "../registry/health-tally.ts";
import type { ClusterPage } from "../registry/registry.ts";
import type { StoreStats } from "../registry/store.ts";
import type { Cluster, Member, MemberId, Token, Tombstone } from "../rules/cluster.ts";
import type { RegistrationPlan } from "../rules/cluster-rules.ts";
import type {
  Caller,
  CreateRequest,
  Ownership,
  RegisterRequest,
  SignedRequest,
  TokenQuery,
} from "../rules/requests.ts";
import type { ActivityRecorder } from "./activity-recorder.ts";
import type { StorageState } from "./storage-limit.ts";

export interface Registration extends RegistrationPlan {
  readonly index: number;
  readonly warnings: readonly string[];
}

export type TokenLookup =
  | { readonly type: "live"; readonly cluster: Cluster; readonly index: number }
  | { readonly type: "gone"; readonly tombstone: Tombstone; readonly index: number }
  | { readonly type: "unknown"; readonly tombstone?: never; readonly index: number };

export interface WaitRequest {
  readonly token: Token;
  /** The member to wait for. Undefined waits for any member. */
  readonly id: MemberId | undefined;
  /** The index of the first wanted event. 0 waits for the next event. */
  readonly waitIndex: number;
  readonly timeoutMs: number;
  /** Aborted when the client disconnects. */
  readonly signal: AbortSignal;
}

export type WaitOutcome =
  | { readonly type: "event"; readonly member: Member; readonly cluster: Cluster; readonly index: number }
  /** The poll timed out or the service is stopping. The client gets an empty 200 and polls again. */
  | { readonly type: "quiet"; readonly index: number }
  /** The client has seen a member that is now deleted. Breaking its connection makes it reread the token. */
  | { readonly type: "stale" }
  | { readonly type: "gone"; readonly tombstone: Tombstone | undefined; readonly index: number };

/** The `index` in a result belongs to that result's token. Indexes of different tokens cannot be compared. */
export interface Discovery {
  /** The position of the whole registry, and its SOA serial. It grows with every change. Clients must not wait from it. */
  readonly index: number;
  /** The index for responses that have read no token. Every future event of every token has a higher one. */
  readonly baseIndex: number;
  /** @throws RefusedError size_out_of_range, domain_not_allowed, domain_taken, bad_declaration … */
  create(request: CreateRequest): Promise<Cluster>;
  /** Like `create`, but returns the token that has the request's `idempotencyHash`. @throws like `repeatedCluster`. */
  createOnce(request: CreateRequest): Promise<{ readonly cluster: Cluster; readonly created: boolean }>;
  /** Creates a custom token. Repeating the call succeeds only with the same size. */
  createCustom(
    token: Token,
    size: number,
    ownership?: Ownership,
  ): Promise<{ readonly cluster: Cluster; readonly created: boolean; readonly index: number }>;
  find(token: Token): Promise<TokenLookup>;
  /** @throws RefusedError token_unknown, member_exists, value_malformed, name_taken, url_taken … */
  register(request: RegisterRequest): Promise<Registration>;
  /** Records that the connection broke before the response to a registration was delivered. */
  responseLost(token: Token, id: MemberId, createdIndex: number): void;
  /** Deletes a member of an incomplete cluster. @throws RefusedError token_unknown, member_unknown, sealed. */
  remove(
    token: Token,
    id: MemberId,
    caller?: Caller,
  ): Promise<{ readonly member: Member; readonly index: number }>;
  /** Deletes a token before it expires. @throws RefusedError token_unknown. */
  retire(token: Token, caller?: Caller): Promise<{ readonly cluster: Cluster; readonly index: number }>;
  /** Postpones a token's expiry. @throws RefusedError token_unknown, bad_extension. */
  extend(token: Token, byMs: number, caller?: Caller): Promise<Cluster>;
  /** Applies a message to its signed token. @throws RefusedError, see docs/reference/protocol.md. */
  accept(request: SignedRequest): Promise<Accepted>;
  /** Whether the cluster should report even if nothing has changed. */
  isReportDue(cluster: Cluster): boolean;
  /** Returns live clusters that match, from a bounded part of the registry. */
  list(query: TokenQuery): Promise<ClusterPage>;
  wait(request: WaitRequest): Promise<WaitOutcome>;
  /** The number of open long polls. */
  readonly waiting: number;
  /** Finds the live cluster for a DNS label (see `dnsLabelOf`). */
  findByLabel(label: string): Promise<Cluster | undefined>;
  findByDomain(domain: string): Promise<Cluster | undefined>;
  /** Returns whether a live cluster owns a subdomain of `domain` (lower case, no trailing dot). */
  domainBelow(domain: string): Promise<boolean>;
  /** Iterates over the live clusters as they were at one moment. */
  all(): AsyncIterable<Cluster>;
  /**
   * Calls the listener after a change has become visible to reads and before this front end acknowledges it.
   * @returns a function that unsubscribes.
   */
  onChange(listener: ChangeListener, sync?: SyncListeners): () => void;
  /** @throws EnvironmentError if this front end cannot give current answers, so that traffic should go to another. */
  checkReady(): void;
  /** @throws EnvironmentError if a registration could not be stored now. */
  checkWritable(): Promise<void>;
  readonly storage: StorageState;
  /** Includes expired tokens until they are swept. */
  readonly health: HealthCounts;
  readonly activity: Pick<ActivityRecorder, "include" | "read" | "save">;
  stats(): Promise<StoreStats>;
  /** Finishes pending writes, ends the long polls and closes the store. */
  close(): Promise<void>;
}

export interface Accepted {
  /** Undefined after a deletion. */
  readonly cluster: Cluster | undefined;
  /** Set if a registration was stored. */
  readonly plan: RegistrationPlan | undefined;
  readonly index: number;
}
