/** The order and availability of the members' client URLs. Source: etcd `server/proxy/httpproxy/director.go`. */

import type { Socket } from "node:net";
import type { Logger } from "pino";
import type { Member } from "#etcd-api/peers/member.ts";
import type { Problem } from "#lib/errors.ts";
import { clampTimerMs } from "#lib/time/timer-ms.ts";
import { describeNetworkFailure } from "#net/client/describe-network-failure.ts";
import { type DialTarget, parseDialTarget } from "#net/client/dial-target.ts";
import { PeerUnreachableError } from "#net/client/http-client.ts";

export interface EndpointsOptions {
  /** How long an endpoint stays unavailable after a failure. */
  readonly failureWaitMs: number;
  /** Returns the way out for an error that is about certificates. */
  readonly advise?: (error: unknown) => string | undefined;
  readonly logger: Logger;
  /** Returns a number in [0, 1). */
  readonly random?: () => number;
}

/** The client URL of a member. */
export class Endpoint {
  readonly url: DialTarget;
  /** The peer URLs of the same member, which say which cluster it belongs to. */
  peerUrls: readonly string[] = [];
  /** Why the member's last answer at its peer URL did not confirm the cluster. */
  mismatch: string | undefined;
  /** Why the last request failed, until the failure wait ends or a connection succeeds. */
  failure: string | undefined;
  /** Why the member fails its health check. It stays unset if all members fail alike, as during an election. */
  illness: string | undefined;
  /**
   * Set while one side does not accept the other's certificate. With TLS 1.3, a member only rejects ours after the
   * connection seems ready, so a gRPC client would never hear why. Hence no client tries it until a health check gets through.
   */
  tlsProblem: Problem | undefined;
  /** Whether the member has passed its last health check. */
  isHealthy = false;
  /** False during the failure wait, in which no request tries it. */
  isAvailable = true;
  /** How long the last new connection took, including its check. */
  connectMs = 0;
  readonly #options: EndpointsOptions;
  #timer: NodeJS.Timeout | undefined;

  constructor(url: DialTarget, options: EndpointsOptions) {
    this.url = url;
    this.#options = options;
  }

  /** Marks the endpoint unavailable for `failureWaitMs`. */
  fail(error: unknown): void {
    this.tlsProblem = this.findTlsProblem(error) ?? this.tlsProblem;
    if (!this.isAvailable) return;
    const { failureWaitMs, logger } = this.#options;
    this.isAvailable = false;
    this.failure = this.#describe(error);
    logger.info({ endpoint: this.url.text }, "marked endpoint unavailable");
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.forgetFailure(), clampTimerMs(failureWaitMs)).unref();
  }

  findTlsProblem(error: unknown): Problem | undefined {
    const advice = this.#options.advise?.(error);
    return advice === undefined ? undefined : { problem: this.#describe(error), advice };
  }

  #describe(error: unknown): string {
    const reason = error instanceof PeerUnreachableError ? error.reason : describeNetworkFailure(error);
    return `${this.url.text} failed (${reason})`;
  }

  /** Lets requests try the endpoint again. It still counts as failed, so the proxy keeps saying why. */
  retest(): void {
    if (this.isAvailable) return;
    this.isAvailable = true;
    this.#options.logger.info(
      { endpoint: this.url.text },
      "marked endpoint available, to retest connectivity",
    );
  }

  forgetFailure(): void {
    clearTimeout(this.#timer);
    this.failure = undefined;
    this.retest();
  }

  /** Whether a new connection is expected to succeed. */
  get isReachable(): boolean {
    return this.failure === undefined && this.mismatch === undefined && this.tlsProblem === undefined;
  }

  /** Why it is not known to work. */
  get problem(): string | undefined {
    return this.tlsProblem?.problem ?? this.illness ?? this.mismatch ?? this.failure;
  }
}

export class Endpoints {
  /** The first one is in use. It stays first while it works and has clients. */
  all: readonly Endpoint[] = [];
  /** The same in a random order, which spreads the load of many proxies. The first one is the proxy's preferred member. */
  #ranked: readonly Endpoint[] = [];
  /** If a member ranks above the one in use and has been found healthy, new client connections go there. */
  #better: Endpoint | undefined;
  /** Each client connection keeps its member while that works, so that it reads from the member that it has written to. */
  readonly #assigned = new Map<Socket, Endpoint>();
  readonly #options: EndpointsOptions;

  constructor(options: EndpointsOptions) {
    this.#options = options;
  }

  confirmed(): readonly Endpoint[] {
    return this.all.filter(({ problem }) => problem === undefined);
  }

  /** All endpoints, beginning with the one that this client connection should use. */
  listFor(client?: Socket): readonly Endpoint[] {
    if (this.#better?.problem !== undefined) this.#better = undefined;
    const assigned = client && this.#assigned.get(client);
    // This runs twice for each request, and nearly always has nothing to reorder.
    if (this.#better === undefined && (assigned === undefined || assigned === this.all[0])) return this.all;
    const wanted = [assigned, this.#better];
    return [
      ...new Set([...wanted.flatMap((each) => (each && this.all.includes(each) ? each : [])), ...this.all]),
    ];
  }

  /**
   * The endpoints in the order to try. The doubtful ones come last, because their members may be back by now. An
   * unhealthy member would accept the connection, so it is only tried if no other is left.
   */
  available(client?: Socket): readonly Endpoint[] {
    const all = this.listFor(client);
    const confirmed = all.filter(({ problem }) => problem === undefined);
    const doubtful = all.filter(
      ({ isAvailable, problem, illness, tlsProblem }) =>
        isAvailable &&
        tlsProblem === undefined &&
        problem !== undefined &&
        (illness === undefined || confirmed.length === 0),
    );
    return [...confirmed, ...doubtful];
  }

  /**
   * Binds a client connection to a member.
   * @param used By default, the member that the connection should use, even if another one has been quicker this time.
   */
  assign(client: Socket, used?: Endpoint): void {
    const before = this.#assigned.get(client);
    if (client.destroyed || (before && before.problem === undefined && this.all.includes(before))) return;
    const endpoint = used ?? this.listFor(client).find(({ problem }) => problem === undefined);
    if (endpoint === undefined) return;
    if (before === undefined) client.once("close", () => this.#assigned.delete(client));
    this.#assigned.set(client, endpoint);
  }

  /**
   * Sends new client connections to the healthy member that ranks highest. Otherwise a rolling restart would drive all
   * proxies to one member, and leave them there. Call it after a round of health checks.
   */
  rebalance(): void {
    const [present] = this.listFor();
    const best = this.#ranked.find(
      (each) => each === present || (each.isHealthy && each.problem === undefined),
    );
    if (best === undefined) return;
    if (best !== present) {
      this.#better = best;
      this.#options.logger.info(
        { endpoint: best.url.text },
        "proxy sends new connections to its preferred member",
      );
    }
    const [first] = this.all;
    if (first?.problem === undefined && ![...this.#assigned.values()].some((each) => each === first))
      this.all = [best, ...this.all.filter((each) => each !== best)];
  }

  /**
   * Changes to this endpoint if it works and the one in use does not. Being slower is no reason to leave a member, because
   * on a busy machine each of them sometimes is.
   */
  prefer(endpoint: Endpoint): void {
    const [first] = this.all;
    if (first?.problem === undefined || endpoint.problem !== undefined || !this.all.includes(endpoint))
      return;
    this.#logLeaving(first, first.problem);
    this.all = [endpoint, ...this.all.filter((each) => each !== endpoint && each !== first), first];
  }

  /**
   * Replaces the list, and keeps the state of the URLs that stay. The one in use stays first. A new URL gets a random
   * rank, so a new member becomes the preferred one for its share of the proxies.
   */
  update(members: readonly Pick<Member, "peerUrls" | "clientUrls">[]): void {
    const { logger, random = Math.random } = this.#options;
    const found = new Map<string, Endpoint>();
    for (const { peerUrls, clientUrls } of members) {
      for (const text of clientUrls) {
        const url = parseDialTarget(text);
        if (url === undefined) {
          logger.info({ url: text }, "upstream URL invalid");
          continue;
        }
        const endpoint =
          this.all.find((each) => each.url.text === url.text) ?? new Endpoint(url, this.#options);
        // If members share a client URL, such as a load balancer's, any of them can vouch for it.
        endpoint.peerUrls = [...(found.get(url.text)?.peerUrls ?? []), ...peerUrls];
        found.set(url.text, endpoint);
      }
    }
    const isSame = found.size === this.all.length && this.all.every(({ url }) => found.has(url.text));
    const [first] = this.all;
    if (!isSame) {
      const ranked = this.#ranked.filter(({ url }) => found.has(url.text));
      for (const endpoint of found.values())
        if (!ranked.includes(endpoint))
          ranked.splice(Math.floor(random() * (ranked.length + 1)), 0, endpoint);
      this.#ranked = ranked;
      const stays = first !== undefined && found.has(first.url.text);
      if (first !== undefined && !stays) this.#logLeaving(first, "it is no longer a member of the cluster");
      this.all = [...(stays ? [first] : []), ...ranked.filter((each) => each !== first)];
    }
    if (this.confirmed().length === 0) for (const endpoint of this.all) endpoint.retest();
  }

  #logLeaving({ url }: Endpoint, reason: string): void {
    this.#options.logger.info({ endpoint: url.text, reason }, "proxy left a member");
  }
}
