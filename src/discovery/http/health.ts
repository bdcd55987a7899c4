/**
 * Checks for `/health` whether a registration could be stored. The check creates no token, and its result is cached.
 */

import { clientMessageOf } from "../registry/store.ts";
import type { Discovery } from "../service/service.ts";

const CACHE_MS = 1000;

/** @returns undefined if healthy, otherwise the reason. */
export type HealthCheck = () => Promise<string | undefined>;

export function createHealthCheck(
  discovery: Discovery,
  now: () => number = () => performance.now(),
): HealthCheck {
  let cached: Promise<string | undefined> | undefined;
  let cachedUntil = 0;
  return () => {
    if (cached === undefined || now() >= cachedUntil) {
      cachedUntil = now() + CACHE_MS;
      cached = discovery.checkWritable().then(() => undefined, clientMessageOf);
    }
    return cached;
  };
}
