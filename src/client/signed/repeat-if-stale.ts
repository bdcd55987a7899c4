/** Retries a change of a token that has lost a race, so that any number of reporters can run at once. */
import { hasCode } from "#lib/errors.ts";

/** A reporter gives up after losing this many races. The winners have reported by then. */
const ATTEMPTS_MAX = 5;

/** Runs `attempt` again if the token has changed between its read and its post. */
export async function repeatIfStale<T>(attempt: () => Promise<T>): Promise<T> {
  for (let count = 1; ; count++) {
    try {
      return await attempt();
    } catch (error) {
      if (!hasCode(error, "report_stale") || count === ATTEMPTS_MAX) throw error;
    }
  }
}
