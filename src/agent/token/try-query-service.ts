/** Queries the discovery service for optional information, which a machine can also start without. */
import type { SignedToken } from "#client/signed/signed-token.ts";
import { isExpectedError } from "#lib/errors.ts";
import { withScope } from "../abort.ts";
import type { AgentTokenSettings } from "../member/settings/agent-settings.ts";
import { openToken } from "./open-token.ts";

const TIMEOUT_MS = 5000;

/**
 * Runs `query` with a timeout. Returns undefined if the service fails or is slow, or if the join URL is damaged.
 * @throws the signal's reason.
 */
export function tryQueryService<T>(
  settings: AgentTokenSettings,
  signal: AbortSignal,
  query: (token: SignedToken) => Promise<T>,
): Promise<T | undefined> {
  return withScope(signal, async (scope, interrupt) => {
    const timer = setTimeout(interrupt, TIMEOUT_MS);
    try {
      return await query(openToken(settings, scope));
    } catch (error) {
      signal.throwIfAborted();
      if (!scope.aborted && !isExpectedError(error)) throw error;
      return undefined;
    } finally {
      clearTimeout(timer);
    }
  });
}
