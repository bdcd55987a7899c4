/** Applies `--rate-limit` to new tokens. */
import { RateLimiterMemory, type RateLimiterRes } from "rate-limiter-flexible";
import { clientKey } from "#lib/limits/per-client-limit.ts";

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
