/** The order and availability of the members' client URLs. Source: etcd `server/proxy/httpproxy/director.go`. */

import type { Logger } from "pino";
import { MSG } from "#lib/log/log-messages.ts";
import { clampTimerMs } from "#lib/timer-ms.ts";
import { type DialTarget, parseDialTarget } from "#net/client/dial-target.ts";

/**
 * If the refresh interval is at least this long, a proxy that has no available endpoint refreshes every second instead.
 */
const DEFAULT_REFRESH_MS = 30_000;
const WITHOUT_ENDPOINTS_MS = 1_000;

export type Endpoint = Pick<WatchedEndpoint, "url" | "fail">;

export interface EndpointsOptions {
  /** Fetches the current client URLs, or undefined if no member responds. */
  readonly fetchUrls: () => Promise<readonly string[] | undefined>;
  readonly refreshIntervalMs: number;
  /** How long an endpoint stays unavailable after a failure. */
  readonly failureWaitMs: number;
  readonly logger: Logger;
  /** Returns a number in [0, 1). */
  readonly random?: () => number;
}

export class Endpoints {
  readonly #options: EndpointsOptions;
  #all: readonly WatchedEndpoint[] = [];
  #timer: NodeJS.Timeout | undefined;
  #hasFound = false;
  #closed = false;

  constructor(options: EndpointsOptions) {
    this.#options = options;
  }

  /** Resolves after the first refresh, even if it failed. */
  static async open(options: EndpointsOptions): Promise<Endpoints> {
    const endpoints = new Endpoints(options);
    await endpoints.#refresh();
    endpoints.#schedule();
    return endpoints;
  }

  /** The endpoints in the order to try. Each proxy shuffles them, which spreads the load. */
  available(): readonly Endpoint[] {
    return this.#all.filter((endpoint) => endpoint.isAvailable);
  }

  close(): void {
    this.#closed = true;
    clearTimeout(this.#timer);
    for (const endpoint of this.#all) endpoint.close();
  }

  #schedule(): void {
    if (this.#closed) return;
    const { refreshIntervalMs, logger } = this.#options;
    const available = this.available();
    if (available.length > 0 && !this.#hasFound) {
      this.#hasFound = true;
      logger.info({ endpoints: available.map(({ url }) => url.text) }, MSG.endpointsFound);
    }
    const isSoon = available.length === 0 && refreshIntervalMs >= DEFAULT_REFRESH_MS;
    this.#timer = setTimeout(
      () => void this.#refresh().then(() => this.#schedule()),
      isSoon ? WITHOUT_ENDPOINTS_MS : clampTimerMs(refreshIntervalMs),
    );
  }

  async #refresh(): Promise<void> {
    const { fetchUrls, failureWaitMs, logger, random = Math.random } = this.#options;
    const found = await fetchUrls();
    // etcd's proxy forgets all members here. We keep them, because they will probably return at the same URLs.
    if (found === undefined || this.#closed) return;
    const urls = found.flatMap((text) => {
      const url = parseDialTarget(text);
      if (url === undefined) logger.info({ url: text }, "upstream URL invalid");
      return url ?? [];
    });
    for (const endpoint of this.#all) endpoint.close();
    this.#all = shuffle(urls, random).map((url) => new WatchedEndpoint(url, failureWaitMs, logger));
  }
}

/** The client URL of a member, until the next refresh. */
class WatchedEndpoint {
  readonly url: DialTarget;
  isAvailable = true;
  readonly #failureWaitMs: number;
  readonly #logger: Logger;
  #timer: NodeJS.Timeout | undefined;
  #closed = false;

  constructor(url: DialTarget, failureWaitMs: number, logger: Logger) {
    this.url = url;
    this.#failureWaitMs = failureWaitMs;
    this.#logger = logger;
  }

  /** Marks the endpoint unavailable for `failureWaitMs`. */
  fail(): void {
    if (!this.isAvailable || this.#closed) return;
    this.isAvailable = false;
    const endpoint = this.url.text;
    this.#logger.info({ endpoint }, "marked endpoint unavailable");
    this.#timer = setTimeout(() => {
      this.isAvailable = true;
      this.#logger.info({ endpoint }, "marked endpoint available, to retest connectivity");
    }, clampTimerMs(this.#failureWaitMs));
  }

  close(): void {
    this.#closed = true;
    clearTimeout(this.#timer);
  }
}

/** Returns etcd's message for a request to which none of these endpoints responded. */
export function describeNoResponse({ length }: readonly Endpoint[]): string {
  return length === 0
    ? "zero endpoints currently available"
    : `unable to get response from ${length} endpoint(s)`;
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
