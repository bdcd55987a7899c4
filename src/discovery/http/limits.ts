/**
 * Limits on request size, concurrency and rate.
 *
 * etcd exits when it gets a 429, so excess reads and polls get a 503, which it retries. A 429 is used only for token
 * creation, reports and an address that has registered thousands of members (`../registration-limit.ts`, `../write-limit.ts`).
 */
import { RateLimiterMemory, type RateLimiterRes } from "rate-limiter-flexible";
import { clientKey } from "#lib/limits/per-client-limit.ts";
import type { Logger } from "#lib/log/logger.ts";
import { throttledLog } from "#lib/log/throttled-log.ts";
import type { HttpMetrics } from "../service/metrics.ts";

/** The largest request body. A registration has a few hundred bytes, and 100 declared members a few thousand. */
export const BODY_BYTES_MAX = 65_536;

/** The most concurrent reads. Further reads get 503 with Retry-After. */
export const READS_IN_FLIGHT_MAX = 10_000;

/** The error for a client with too many open polls, watches and live pages. */
export const TOO_MANY_WAIT: string =
  "too many long polls and watches from your address (--client-limit); try again later";

export interface TokenRateLimiter {
  /** @returns undefined if the client may create a token, otherwise the whole seconds to wait. */
  take(address: string): Promise<number | undefined>;
}

/** @param perSecond New tokens per client and second. For 0, no limiter is created. */
export function createTokenRateLimiter(perSecond: number): TokenRateLimiter | undefined {
  if (perSecond === 0) return undefined;
  // Entries expire after one second, which bounds the size of the table.
  const limiter = new RateLimiterMemory({ points: perSecond, duration: 1 });
  return {
    take: (address) =>
      limiter.consume(clientKey(address)).then(
        () => undefined,
        (refusal: RateLimiterRes) => Math.max(1, Math.ceil(refusal.msBeforeNext / 1000)),
      ),
  };
}

/** Returns a function that logs and counts each time a client exceeds `--client-limit`. */
export function clientLimitReporter(
  logger: Logger,
  metrics: HttpMetrics,
  clientLimit: number,
): (resource: "connections" | "polls", client: string) => void {
  const warn = throttledLog((msg, fields) => logger.warn(msg, fields));
  return (resource, client) => {
    metrics.clientLimitRefusals.inc({ of: resource });
    warn("a client reached --client-limit; rejecting its new connections or requests", {
      "remote-addr": client,
      of: resource,
      "client-limit": clientLimit,
    });
  };
}
