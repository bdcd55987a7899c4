/**
 * Bounds on what one client may do, and on how much is read at once.
 *
 * 429 is for what a person or a script repeats: making tokens. An etcd that gets one exits, so its polls are put off with
 * 503, which it retries, and its registration only where its address has registered thousands (`../registration-limit.ts`).
 */
import { RateLimiterMemory, type RateLimiterRes } from "rate-limiter-flexible";
import type { Logger } from "../../lib/logger.ts";
import { clientKey } from "../../lib/per-client-limit.ts";
import { throttledLog } from "../../lib/throttled-log.ts";
import type { Crowd, HttpMetrics } from "./metrics.ts";

/** Bytes of a request body. A registration has some hundred; a declared cluster of 100 members some thousand. */
export const BODY_BYTES_MAX = 65_536;

/** Reads being answered at once; above it, reads get 503 with Retry-After. */
export const READS_IN_FLIGHT_MAX = 10_000;

/** To a client that may have no more polls, watches and pages open (`--client-limit`). */
export const TOO_MANY_WAIT: string =
  "too many requests from your address wait for an answer already (--client-limit)";

export interface ChangeLimiter {
  /** @returns undefined when the change may happen, else whole seconds until one may again. */
  take(address: string): Promise<number | undefined>;
}

/** @param perSecond Changes of one client in one second; 0: no limit, hence no limiter. */
export function createChangeLimiter(perSecond: number): ChangeLimiter | undefined {
  if (perSecond === 0) return undefined;
  // An entry lives for the second it counts, so the table holds no more than one second's clients.
  const limiter = new RateLimiterMemory({ points: perSecond, duration: 1 });
  return {
    take: (address) =>
      limiter.consume(clientKey(address)).then(
        () => undefined,
        (refusal: RateLimiterRes) => Math.max(1, Math.ceil(refusal.msBeforeNext / 1000)),
      ),
  };
}

/** @returns says that a client has all it may have: in the log, where who runs the service looks, and in the metrics. */
export function reportCrowds(
  logger: Logger,
  metrics: Pick<HttpMetrics, "crowded">,
  clientLimit: number,
): (crowd: Crowd, client: string) => void {
  const warn = throttledLog((msg, fields) => logger.warn(msg, fields));
  return (crowd, client) => {
    metrics.crowded(crowd);
    warn("a client has all that it may have open; more is refused", {
      "remote-addr": client,
      of: crowd,
      "client-limit": clientLimit,
    });
  };
}
