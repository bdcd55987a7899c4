/** The order and availability of the members' client URLs. Source: etcd `server/proxy/httpproxy/director.go`. */

import type { Logger } from "pino";
import type { Member } from "#etcd-api/peers/member.ts";
import type { Problem } from "#lib/errors.ts";
import { clampTimerMs } from "#lib/timer-ms.ts";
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
  /** The first one is in use. It stays first while it works, so that a client reads from the member that it has written to. */
  all: readonly Endpoint[] = [];
  readonly #options: EndpointsOptions;

  constructor(options: EndpointsOptions) {
    this.#options = options;
  }

  confirmed(): readonly Endpoint[] {
    return this.all.filter(({ problem }) => problem === undefined);
  }

  /**
   * The endpoints in the order to try. The doubtful ones come last, because their members may be back by now. An
   * unhealthy member would accept the connection, so it is only tried if no other is left.
   */
  available(): readonly Endpoint[] {
    const confirmed = this.confirmed();
    const doubtful = this.all.filter(
      ({ isAvailable, problem, illness, tlsProblem }) =>
        isAvailable &&
        tlsProblem === undefined &&
        problem !== undefined &&
        (illness === undefined || confirmed.length === 0),
    );
    return [...confirmed, ...doubtful];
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
   * Replaces the list, and keeps the state of the URLs that stay. The one in use stays first. The others are shuffled,
   * which spreads the load of many proxies.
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
      const others = [...found.values()].filter((each) => each !== first);
      const stays = first !== undefined && found.has(first.url.text);
      if (first !== undefined && !stays) this.#logLeaving(first, "it is no longer a member of the cluster");
      this.all = [...(stays ? [first] : []), ...shuffle(others, random)];
    }
    if (this.confirmed().length === 0) for (const endpoint of this.all) endpoint.retest();
  }

  #logLeaving({ url }: Endpoint, reason: string): void {
    this.#options.logger.info({ endpoint: url.text, reason }, "proxy left a member");
  }
}

/** The Fisher-Yates shuffle. */
function shuffle<T>(values: readonly T[], random: () => number): T[] {
  const all = [...values];
  for (let last = all.length - 1; last > 0; last--) {
    const other = Math.floor(random() * (last + 1));
    const value = all[last] as T;
    all[last] = all[other] as T;
    all[other] = value;
  }
  return all;
}
