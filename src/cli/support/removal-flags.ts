/** The flags and the time limit that `quorate leave` and `quorate token resize` share. */

import { ACCESS_FLAGS } from "#agent/member/cluster-access.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { DISCOVERY_TLS_FLAGS } from "#lib/flags/discovery-tls-flags.ts";
import { duration, formatDuration, withoutVariable } from "#lib/flags/flags.ts";

/** @param timeout The default of `--timeout`. It has no variable, because QUORATE_TIMEOUT limits single requests. */
export const removalFlags = (timeout: string) => ({
  "Time limit": {
    timeout: withoutVariable(duration("how long the command may take", timeout, 1000, 3_600_000)),
  },
  "Member API": ACCESS_FLAGS,
  "Discovery service": DISCOVERY_TLS_FLAGS,
});

/** A request to the service fails with this signal's reason. `removeMembers` explains the timeout of its own steps. */
export function deadlineAfter(timeoutMs: number): AbortSignal {
  const deadline = new AbortController();
  const problem = `not finished after ${formatDuration(timeoutMs)}: the discovery service does not answer`;
  const advice = "it is safe to repeat the command";
  setTimeout(() => deadline.abort(new EnvironmentError("timeout", problem, { advice })), timeoutMs).unref();
  return deadline.signal;
}
