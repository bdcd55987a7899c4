/** Keeps an agent behind a firewall, or on a dead machine, from delaying every round of status queries. Pure. */
import type { JoinClock } from "./wait-log.ts";

/** How long to wait for an agent that was silent last time. A later response still counts for the next round. */
const SILENT_TIMEOUT_MS = 300;
/** With more silent agents than this, all are forgotten. */
const SILENT_MAX = 64;

/**
 * Wraps a query so that it waits only briefly for an agent that was silent last time.
 * @param query Never rejects, and returns undefined for a silent agent. The returned function does the same.
 */
export function skipSilentAgents<M extends { readonly id: bigint }, A>(
  query: (member: M) => Promise<A | undefined>,
  clock: JoinClock,
): (member: M) => Promise<A | undefined> {
  const silent = new Set<bigint>();
  const queryAndRemember = async (member: M): Promise<A | undefined> => {
    const answer = await query(member);
    if (silent.size >= SILENT_MAX) silent.clear();
    if (answer === undefined) silent.add(member.id);
    else silent.delete(member.id);
    return answer;
  };
  return (member) => {
    if (!silent.has(member.id)) return queryAndRemember(member);
    const timeout = clock.sleep(SILENT_TIMEOUT_MS).then(
      () => undefined,
      () => undefined,
    );
    return Promise.race([queryAndRemember(member), timeout]);
  };
}
