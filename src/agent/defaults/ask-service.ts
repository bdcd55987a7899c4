/** Queries the discovery service for optional information, which a machine can also start without. */
import type { SignedToken } from "#client/signed/signed-token.ts";
import { isExpected } from "#lib/errors.ts";
import type { TokenSettings } from "../member/agent-settings.ts";
import { withScope } from "../support/with-scope.ts";
import { openToken } from "../token/open-token.ts";

const TIMEOUT_MS = 5000;

/**
 * Runs `query` with a timeout. Returns undefined if the service fails or is slow, or if the join URL is damaged.
 * @throws the signal's reason.
 */
export function askService<T>(
  settings: TokenSettings,
  signal: AbortSignal,
  ask: (token: SignedToken) => Promise<T>,
): Promise<T | undefined> {
  return withScope(signal, async (scope, interrupt) => {
    const timer = setTimeout(interrupt, TIMEOUT_MS);
    try {
      return await ask(openToken(settings, scope));
    } catch (error) {
      signal.throwIfAborted();
      if (!scope.aborted && !isExpected(error)) throw error;
      return undefined;
    } finally {
      clearTimeout(timer);
    }
  });
}
