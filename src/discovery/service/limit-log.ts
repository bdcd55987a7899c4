/** Names a network in the log when it starts to be limited. */
import { LRUCache } from "lru-cache";
import { identifyClient } from "#lib/limits/client.ts";
import { TokenBucket } from "#lib/limits/token-bucket.ts";
import { type Logger, silentLogger } from "#lib/log/logger.ts";

/** The flag that sets a limit. */
export type LimitFlag =
  | "memory-limit"
  | "client-limit"
  | "rate-limit"
  | "storage-limit"
  | "max-permanent-tokens";
export type LimitLog = (from: string, limit: LimitFlag) => void;

/** A network is named again if the same limit has left it alone for this long. */
const QUIET_MS = 600_000;
const REMEMBERED_MAX = 10_000;
/** Bounds the log under a flood from many networks. A network that is left out is named at a later rejection. */
const LINES = { burst: 100, perSecond: 1 };

/** Returns a function to call for every rejection. */
export function createLimitLog(logger: Logger = silentLogger): LimitLog {
  const limitedAt = new LRUCache<string, number>({ maxSize: REMEMBERED_MAX, sizeCalculation: () => 1 });
  const lines = new TokenBucket(LINES.burst, LINES.perSecond, performance.now());
  return (from, limit) => {
    const { network } = identifyClient(from);
    const key = `${limit} ${network}`;
    const now = performance.now();
    if (now - (limitedAt.get(key) ?? Number.NEGATIVE_INFINITY) >= QUIET_MS) {
      if (lines.getTokens(now) < 1) return;
      lines.take(now);
      logger.warn("a network is being limited", { network, limit: `--${limit}`, "remote-addr": from });
    }
    limitedAt.set(key, now);
  };
}
