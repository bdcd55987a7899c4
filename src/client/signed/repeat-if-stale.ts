/** Lets any number of reporters run at once. */
import { hasCode } from "#lib/errors.ts";

/** A reporter that loses against others this often gives up. The winners have reported by then. */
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
