/** The flags and the time limit that `quorate leave` and `quorate resize` share. */

import { DISCOVERY_TLS_FLAGS } from "#discovery-api/client/discovery-tls-flags.ts";
import { ACCESS_FLAGS } from "#etcd-api/client/member-credentials.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { duration, formatDuration, withoutVariable } from "#lib/flags/flags.ts";

/**
 * Returns the shared flags.
 * @param timeout The default of `--timeout`. That flag has no variable here, because QUORATE_TIMEOUT limits single
 * requests.
 */
export const defineRemovalFlags = (timeout: string) => ({
  "Time limit": {
    timeout: withoutVariable(duration("how long the command may take", timeout, 1000, 3_600_000)),
  },
  "Member API": ACCESS_FLAGS,
  "Discovery service": DISCOVERY_TLS_FLAGS,
});

/**
 * Returns a signal that aborts after `timeoutMs`. `removeMembers` explains the timeouts of its own steps.
 * @param getAwaited Returns whose response the command is waiting for at that moment.
 */
export function createDeadline(timeoutMs: number, getAwaited: () => string): AbortSignal {
  const deadline = new AbortController();
  const abort = (): void => {
    const problem = `not finished after ${formatDuration(timeoutMs)}: still waiting for ${getAwaited()}`;
    deadline.abort(new EnvironmentError("timeout", problem, { advice: "it is safe to repeat the command" }));
  };
  setTimeout(abort, timeoutMs).unref();
  return deadline.signal;
}
