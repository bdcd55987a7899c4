/** Lets a one-off command wait out a rate limit. Agents and nodes have their own retry loops. */
import { setTimeout as sleep } from "node:timers/promises";
import type { TokenService } from "./token-service.ts";

/** The longest total pause for one request. After that, the caller gets the 429 response. */
const TOTAL_PAUSE_MS_MAX = 5000;

/** Repeats a request that gets status 429 with a short Retry-After. The service has not acted on such a request. */
export function withRateLimitRetry(service: TokenService): TokenService {
  const request: TokenService["http"]["request"] = async (...args) => {
    for (let leftMs = TOTAL_PAUSE_MS_MAX; ; ) {
      const response = await service.http.request(...args);
      const pauseMs = Math.max(Number(response.headers["retry-after"]), 1) * 1000;
      leftMs -= pauseMs;
      if (response.status !== 429 || Number.isNaN(pauseMs) || leftMs < 0) return response;
      // An abort ends the pause, and the next request throws its reason.
      await sleep(pauseMs, undefined, { signal: service.signal }).catch(() => undefined);
    }
  };
  return { ...service, http: { request } };
}
