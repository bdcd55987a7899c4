/** Resolves the hosts of members with retries, because a DNS name may appear shortly after its node starts. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "pino";
import { MSG } from "#lib/log/log-messages.ts";
import { describeLookupFailure, type NameResolver } from "#lib/resolver.ts";

/** The limit for all names together. Source: etcd `server/config/config.go` (advertiseMatchesCluster). */
const RESOLVE_FOR_MS = 30_000;
const RESOLVE_AGAIN_MS = 1000;

export class RetryingResolver {
  readonly #resolver: NameResolver;
  readonly #logger: Logger;
  readonly #signal: AbortSignal;
  readonly #deadline: number;
  readonly #lookups = new Map<string, Promise<readonly string[]>>();

  constructor(resolver: NameResolver, logger: Logger, signal: AbortSignal, waitMs = RESOLVE_FOR_MS) {
    this.#resolver = resolver;
    this.#logger = logger;
    this.#signal = signal;
    this.#deadline = performance.now() + waitMs;
  }

  /** Returns at least one address, and caches the result. @throws Error in Go's wording. */
  addresses(host: string): Promise<readonly string[]> {
    const lookup = this.#lookups.get(host) ?? this.#lookUp(host);
    this.#lookups.set(host, lookup);
    return lookup;
  }

  async #lookUp(host: string): Promise<readonly string[]> {
    for (;;) {
      try {
        const found = await this.#resolver.addresses(host);
        this.#logger.info({ host, "resolved-addr": found }, MSG.hostResolved);
        return found;
      } catch (error) {
        const why = describeLookupFailure(host, error);
        const isLast = performance.now() + RESOLVE_AGAIN_MS > this.#deadline;
        this.#logger.warn(
          { host, "retry-interval": "1s", error: why },
          isLast ? "failed to resolve URL Host; returning" : "failed to resolve URL Host",
        );
        if (isLast) throw new Error(why, { cause: error });
        await sleep(RESOLVE_AGAIN_MS, undefined, { signal: this.#signal });
      }
    }
  }
}
