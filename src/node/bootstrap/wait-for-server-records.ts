/** Waits while `--discovery-srv` names a token that is still incomplete, and so has no server records. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "pino";
import { hasServerRecords } from "#discovery-api/client/srv.ts";
import { INCOMPLETE_TOKEN_ADVICE, parseTokenProgress } from "#discovery-api/client/token-progress.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { getErrorCode } from "#lib/errors.ts";
import type { NameResolver } from "#lib/resolver.ts";

const PAUSE_MS = 1000;
/**
 * A resolver may already say that the token is complete, while it still caches "no such records" for 2 s. After this
 * many pauses, the records are missing for another reason, such as a wrong `--discovery-srv-name`.
 */
const CACHE_PAUSES_MAX = 5;

interface WaitTools {
  readonly names: NameResolver;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/**
 * Returns once waiting cannot help, and leaves the errors to the lookup that follows. Like a member with a discovery
 * URL, it waits for as long as the token exists.
 * @throws the abort reason of `signal`.
 */
export async function waitForServerRecords(
  { discoverySrv: domain, discoverySrvName: suffix }: Pick<NodeConfig, "discoverySrv" | "discoverySrvName">,
  { names, logger, signal }: WaitTools,
  pauseMs = PAUSE_MS,
): Promise<void> {
  if (domain === "") return;
  let lastTexts: readonly string[] = [];
  let logged: string | undefined;
  let cachePauses = 0;
  for (;;) {
    // A service that is restarting has not lost the token, so only an answer replaces the last one.
    const known = lastTexts;
    lastTexts = await names.texts(domain).catch((error: unknown) => (isAbsent(error) ? [] : known));
    const progress = parseTokenProgress(lastTexts);
    if (progress === undefined) return;
    if (progress.isComplete) {
      if (cachePauses === CACHE_PAUSES_MAX || (await hasServerRecords(domain, suffix, names))) return;
      cachePauses++;
    } else if (progress.text !== logged) {
      const hint = logged === undefined ? INCOMPLETE_TOKEN_ADVICE : undefined;
      logger.warn({ domain, hint }, `waiting until the domain's token is complete (${progress.text})`);
      logged = progress.text;
    }
    await sleep(pauseMs, undefined, { signal }).catch(() => signal.throwIfAborted());
  }
}

function isAbsent(error: unknown): boolean {
  return ["ENOTFOUND", "ENODATA"].includes(getErrorCode(error));
}
