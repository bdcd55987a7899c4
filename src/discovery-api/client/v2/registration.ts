/**
 * The state machine of the v2 discovery client. Pure. The order of requests is etcd's
 * (`server/etcdserver/api/v2discovery/discovery.go`): size, members, register, watch self, size and members again,
 * watch peers. etcd exits after a lost response, but we retry. That is safe because the member list shows whether the
 * registration succeeded.
 *
 * quorate's service lets a founder register again until it has watched its own key, so a member must never start before
 * that watch has succeeded. Otherwise it could lose its data and start a second time with the same ID.
 */

import { describeRemoval } from "#discovery-api/messages/boot-advice.ts";
import { computeMemberId, formatId } from "#etcd-api/proto/member-id.ts";
import { must, unreachable } from "#lib/assert.ts";
import { RefusedError } from "#lib/errors.ts";
import { computeBackoffMs } from "#lib/limits/backoff.ts";
import {
  buildInitialCluster,
  formatMemberValue,
  type InitialCluster,
} from "../registration/initial-cluster.ts";
import {
  ClusterFullError,
  createDuplicateIdError,
  createMemberRemovedError,
  findConflict,
  MISSING_TOKEN_ADVICE,
  type Registrant,
  type RegistrationProgress,
  toRegistrationProgress,
  withServiceReason,
} from "../registration/rules.ts";
import {
  createBadEndpointError,
  EMPTY_RESPONSE_REASON,
  type NodeResponse,
  type TokenNode,
  type TokenResponse,
  type UnconfirmedFounders,
  V2_ERROR,
  type V2Listing,
} from "./response.ts";

export type TokenRequest =
  /** Reads the size, and then the members. */
  | { readonly type: "read" }
  | { readonly type: "readUnconfirmed" }
  | { readonly type: "register"; readonly id: string; readonly value: string; readonly isConflicting?: true }
  | { readonly type: "watchSelf"; readonly id: string; readonly waitIndex: number }
  | { readonly type: "watchPeers"; readonly waitIndex: number };

export type RegistrationStep =
  | { readonly type: "request"; readonly request: TokenRequest }
  /** Wait, then call `resume`. `reason` is undefined if the pause is not worth reporting. */
  | { readonly type: "pause"; readonly ms: number; readonly reason: string | undefined }
  /** `before` is true if an earlier process registered this member, which may already have run. */
  | { readonly type: "complete"; readonly cluster: InitialCluster; readonly before: boolean }
  | { readonly type: "failed"; readonly error: RefusedError };

export interface RegistrationRequest extends Registrant {
  /** Exactly as given: it is hashed into every id. */
  readonly tokenUrl: string;
  /** An observer is a proxy: it has no peer URLs, and waits for the members without registering. */
  readonly role?: "observer";
  /**
   * With `rejected`, the registration fails if this member is already registered, unless the service knows that it has
   * never started. The earlier registration belongs to another node, or to this node before it lost its data, and
   * reusing it would break Raft's guarantees.
   */
  readonly earlierRegistration?: "rejected";
}

/** The backoff doubles up to the limit, and a successful response resets it. */
const BACKOFF = { minMs: 1000, maxMs: 30_000 };
/** A poll that ends sooner without an event is followed by a pause, because some services never hold polls open. */
const QUIET_SHORTEST_MS = 1000;

/** Call `start` once. Then follow each `request` step with `onResponse`, and each `pause` step with `resume`. */
export class V2Registration {
  readonly #request: RegistrationRequest;
  readonly #id: string;
  readonly #value: string;
  #pending: TokenRequest = { type: "read" };
  /** 0 until the service has listed the members. */
  #size = 0;
  #nodes: readonly TokenNode[] = [];
  /** The index of the registration that this process has made, or has found in the list and taken over. */
  #registeredIndex: number | undefined;
  /** True if an attempt to register got no response, so the service may have stored it. */
  #mayHaveRegistered = false;
  /** True if this process has taken over the registration of an earlier one, which may have started. */
  #before = false;
  #hasWatchedSelf = false;
  /** Set if the last member list has this member's name or URL in another registration. */
  #conflict: RefusedError | undefined;
  #pauses = 0;

  constructor(request: RegistrationRequest) {
    this.#request = request;
    this.#id = formatId(computeMemberId(request.peerUrls, request.tokenUrl));
    this.#value = formatMemberValue(request.name, request.peerUrls);
  }

  /** Undefined until the service has listed the members. */
  get progress(): RegistrationProgress | undefined {
    return this.#size === 0 ? undefined : toRegistrationProgress(this.#size, this.#nodes);
  }

  start(): RegistrationStep {
    return this.#send({ type: "read" });
  }

  /** Call this after a pause. */
  resume(): RegistrationStep {
    return this.#send(this.#pending);
  }

  /**
   * Handles the response to the last request.
   * @param random Jitter in [0, 1), which spreads the retries of nodes that lost the service together.
   */
  onResponse(response: TokenResponse, random: number): RegistrationStep {
    try {
      switch (response.type) {
        case "unavailable":
          return this.#tryAgain(response.reason, random);
        case "foreign":
          throw createBadEndpointError(response.reason);
        case "rejected":
          return this.#onRejected(response, random);
        case "quiet":
          return this.#onQuiet(response.afterMs, random);
        case "node":
          this.#pauses = 0;
          return this.#onSuccess(response);
        case "listing":
          this.#pauses = 0;
          return this.#onListing(response);
        case "unconfirmed":
          if (this.#conflict === undefined) return this.#onUnconfirmed(response);
          if (response.isQuorate !== true) throw this.#conflict;
          return this.#send({ type: "register", id: this.#id, value: this.#value, isConflicting: true });
        default:
          return unreachable(response);
      }
    } catch (error) {
      if (error instanceof RefusedError) return { type: "failed", error };
      throw error;
    }
  }

  #send(request: TokenRequest): RegistrationStep {
    this.#pending = request;
    return { type: "request", request };
  }

  /** Restarts from the size, as etcd does. The member list then shows the effect of any lost request. */
  #tryAgain(reason: string, random: number): RegistrationStep {
    if (this.#pending.type === "register") this.#mayHaveRegistered = true;
    this.#pending = { type: "read" };
    this.#pauses += 1;
    const ms = computeBackoffMs(this.#pauses, BACKOFF);
    return { type: "pause", ms: Math.round(ms * (0.5 + random / 2)), reason };
  }

  #onQuiet(afterMs: number, random: number): RegistrationStep {
    if (this.#pending.type !== "watchSelf" && this.#pending.type !== "watchPeers")
      return this.#tryAgain(EMPTY_RESPONSE_REASON, random);
    // discovery.etcd.io never answers a watch for an event that has left its history.
    if (this.#pending.type === "watchSelf" && this.#before) return this.#readAgain();
    if (afterMs >= QUIET_SHORTEST_MS) return this.#send(this.#pending);
    return { type: "pause", ms: QUIET_SHORTEST_MS, reason: undefined };
  }

  #onRejected(response: TokenResponse & { readonly type: "rejected" }, random: number): RegistrationStep {
    const { errorCode, message } = response;
    if (errorCode === V2_ERROR.keyNotFound) {
      throw new RefusedError("token_unknown", `${message}: the token does not exist or has expired`, {
        advice: MISSING_TOKEN_ADVICE,
      });
    }
    // The service cannot store anything right now, for example because its disk is full or it has no leader.
    if (errorCode === V2_ERROR.raftInternal) return this.#tryAgain(message, random);
    if (errorCode === V2_ERROR.eventIndexCleared) return this.#readAgain();
    if (this.#conflict !== undefined && this.#pending.type === "register")
      throw withServiceReason(this.#conflict, response.cause);
    if (errorCode !== V2_ERROR.nodeExists || this.#pending.type !== "register")
      throw new RefusedError("refused_by_service", message);
    // An earlier attempt probably succeeded although its response was lost. The list will show it.
    if (this.#mayHaveRegistered && this.#findOwn() === undefined) return this.#send({ type: "read" });
    throw createDuplicateIdError(this.#id, response.cause === "" ? message : response.cause);
  }

  #onSuccess(response: NodeResponse): RegistrationStep {
    if (this.#pending.type === "watchPeers") return this.#onEvent(response);
    if (this.#pending.type !== "register") return this.#readAgain();
    return this.#watchSelf(response.node.createdIndex);
  }

  #watchSelf(createdIndex: number): RegistrationStep {
    this.#registeredIndex = createdIndex;
    return this.#send({ type: "watchSelf", id: this.#id, waitIndex: createdIndex });
  }

  /** Continues after a watch that the service has answered. */
  #readAgain(): RegistrationStep {
    if (this.#pending.type === "watchSelf") this.#hasWatchedSelf = true;
    return this.#send({ type: "read" });
  }

  /** Continues for a member that is listed, although this process has not seen its registration succeed. */
  #onUnconfirmed({ ids, isQuorate }: UnconfirmedFounders): RegistrationStep {
    // The member has never started. Only quorate says so, and it accepts a second PUT.
    if (ids.includes(this.#id)) return this.#send({ type: "register", id: this.#id, value: this.#value });
    this.#before = !this.#mayHaveRegistered;
    if (this.#before && this.#request.earlierRegistration === "rejected") {
      const problem = `${this.#value} registered before`;
      if (isQuorate !== true || this.#nodes.length >= this.#size)
        throw createDuplicateIdError(this.#id, problem);
      const removal = describeRemoval({ id: this.#id, protocol: "v2" });
      throw new RefusedError("duplicate_url", `discovery: cluster has duplicate url: ${problem}`, {
        advice: `if that was this member, ${removal}; otherwise give each member a unique --name and peer URL`,
      });
    }
    return this.#watchSelf(must(this.#findOwn(), () => "the member is not listed").createdIndex);
  }

  #onListing(response: V2Listing): RegistrationStep {
    const size = readSize(response.size);
    this.#size = size;
    this.#nodes = response.members;
    const own = this.#findOwn();
    const voters = this.#getVoters();
    const observes = this.#request.role === "observer";
    const isNew = !observes && this.#registeredIndex === undefined && own?.value !== this.#value;
    this.#conflict = isNew && voters.length < size ? findConflict(this.#request, voters) : undefined;
    if (this.#conflict !== undefined) return this.#send({ type: "readUnconfirmed" });
    if (own !== undefined && own.value !== this.#value)
      throw createDuplicateIdError(this.#id, `${own.value} has that ID`);
    if (own !== undefined && this.#registeredIndex === undefined)
      return this.#send({ type: "readUnconfirmed" });
    if (own !== undefined && !this.#hasWatchedSelf) return this.#watchSelf(own.createdIndex);
    if (voters.length >= size && !observes && (own === undefined || !voters.includes(own)))
      throw new ClusterFullError(voters);
    if (voters.length >= size) return this.#complete();
    const listedIndex = response.index ?? Math.max(0, ...this.#nodes.map((node) => node.modifiedIndex));
    if (observes) return this.#send({ type: "watchPeers", waitIndex: listedIndex + 1 });
    // Never register twice: some services count a second PUT as another member.
    if (own === undefined && this.#registeredIndex === undefined)
      return this.#send({ type: "register", id: this.#id, value: this.#value });
    if (own === undefined && listedIndex >= (this.#registeredIndex ?? 0)) {
      throw createMemberRemovedError(this.#request.name);
    }
    return this.#send({ type: "watchPeers", waitIndex: listedIndex + 1 });
  }

  #onEvent({ action, node }: NodeResponse): RegistrationStep {
    const known = this.#nodes.some((other) => other.id === node.id);
    // A known member changed, so reload the list. etcd would count the event as another member.
    if (known || !["set", "create", "update"].includes(action)) return this.#send({ type: "read" });
    if (node.id !== "" && !node.id.startsWith("_")) this.#nodes = [...this.#nodes, node];
    if (this.#getVoters().length >= this.#size) return this.#complete();
    return this.#send({ type: "watchPeers", waitIndex: node.modifiedIndex + 1 });
  }

  #complete(): RegistrationStep {
    const values = this.#getVoters().map((node) => node.value);
    return {
      type: "complete",
      cluster: buildInitialCluster(values, this.#request.tokenUrl),
      before: this.#before,
    };
  }

  #findOwn(): TokenNode | undefined {
    return this.#nodes.find((node) => node.id === this.#id);
  }

  #getVoters(): readonly TokenNode[] {
    return this.#nodes.slice(0, this.#size);
  }
}

/**
 * Parses the size.
 * @throws RefusedError size_bad. etcd also exits on an invalid size, and crashes on 0.
 */
function readSize(text: string): number {
  const size = /^\d{1,15}$/.test(text) ? Number(text) : 0;
  if (size > 0) return size;
  throw new RefusedError(
    "size_bad",
    `discovery: size key is bad: ${JSON.stringify(text)}, expected the number of members`,
    { advice: "get a new token with `quorate new`" },
  );
}
