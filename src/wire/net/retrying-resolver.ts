/** Resolves the hosts of members with retries, because a DNS name may appear shortly after its node starts. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "../../lib/logger.ts";
import { lookupFailure, type NameResolver } from "./resolver.ts";

/** The limit for all names together. Source: etcd `server/config/config.go` (advertiseMatchesCluster). */
const RESOLVE_FOR_MS = 30_000;
const RESOLVE_AGAIN_MS = 1000;

export interface PatientResolver {
  /** At least one address. Each host is asked for once, and again while there is none. @throws Error in Go's words. */
  addresses(host: string): Promise<readonly string[]>;
}

/** @param signal Ends the waiting. */
export function createPatientResolver(
  resolver: NameResolver,
  logger: Logger,
  signal: AbortSignal,
  waitMs: number = RESOLVE_FOR_MS,
): PatientResolver {
  const deadline = performance.now() + waitMs;
  const asked = new Map<string, Promise<readonly string[]>>();

  const ask = async (host: string): Promise<readonly string[]> => {
    for (;;) {
      try {
        const found = await resolver.addresses(host);
        logger.info("resolved URL Host", { host, "resolved-addr": found });
        return found;
      } catch (error) {
        const why = lookupFailure(host, error);
        const isLast = performance.now() + RESOLVE_AGAIN_MS > deadline;
        logger.warn(isLast ? "failed to resolve URL Host; returning" : "failed to resolve URL Host", {
          host,
          "retry-interval": "1s",
          error: why,
        });
        if (isLast) throw new Error(why, { cause: error });
        await sleep(RESOLVE_AGAIN_MS, undefined, { signal });
      }
    }
  };
  return {
    addresses(host) {
      const found = asked.get(host) ?? ask(host);
      asked.set(host, found);
      return found;
    },
  };
}
