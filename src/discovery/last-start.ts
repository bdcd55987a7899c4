/** Keeps what each start serves in the registry, so that the next one can be checked against it (config/changed-defaults.ts). */

import type { Logger } from "pino";
import { checkDefaults, describeServed, PRIVATE_DEFAULTS, parseServed } from "./config/changed-defaults.ts";
import type { ServeOptions } from "./config/serve-flags.ts";
import type { Registry } from "./registry/registry.ts";
import { isOutage } from "./registry/store.ts";
import { SERVED } from "./rules/admin/activity.ts";
import { isCustom } from "./rules/cluster.ts";
import type { LiveTokens } from "./service/live-tokens.ts";

/**
 * A front end may start before its store does, and then goes unchecked.
 * @param lacksAdminKey Shows that a registry which remembers nothing was not public until now.
 * @throws UsageError
 */
export async function checkLastStart(
  options: ServeOptions,
  registry: Registry,
  tokens: LiveTokens,
  lacksAdminKey: boolean,
): Promise<void> {
  const hasTokens = async (kind: "any" | "custom"): Promise<boolean> => {
    const recordText = kind === "custom" ? '"isCustom":true' : undefined;
    let cursor: string | undefined;
    do {
      const { clusters, next } = await tokens.list({ recordText, limit: 100, cursor });
      if (clusters.some((it) => kind === "any" || isCustom(it))) return true;
      cursor = next;
    } while (cursor !== undefined);
    return false;
  };
  try {
    const before =
      parseServed(await registry.readRecord(SERVED)) ?? (lacksAdminKey ? PRIVATE_DEFAULTS : undefined);
    if (before !== undefined) await checkDefaults(before, options, hasTokens);
  } catch (error) {
    if (!isOutage(error)) throw error;
  }
}

/** Never rejects, because a service whose disk is full must still serve its names. */
export function rememberStart(options: ServeOptions, registry: Registry, logger: Logger): Promise<void> {
  return registry
    .changeActivity(SERVED, () => describeServed(options))
    .catch((error: unknown) => {
      if (!isOutage(error)) logger.warn({ error }, "could not store the DNS zones in the registry");
    });
}
