/** Pauses and reopens the waiting tokens of a registry (rules/registration/paused-token.ts). */
import { plural } from "#lib/plural.ts";
import type { Token } from "../rules/cluster.ts";
import { hashToken } from "../rules/hash-token.ts";
import { withPause } from "../rules/registration/paused-token.ts";
import type { Registry } from "./registry.ts";

const PAGE_TOKENS = 1000;

/**
 * @param hash Limits the change to the token with this `hashToken`.
 * @returns the number of tokens that changed.
 */
export async function setPaused(
  registry: Pick<Registry, "readPage" | "update">,
  pauses: boolean,
  hash?: string,
): Promise<number> {
  const change = async (token: Token): Promise<number> => {
    const { result } = await registry.update(token, (state) => {
      const after = state && withPause(state, pauses);
      return after === undefined || after === state ? { result: 0 } : { result: 1, states: [after] };
    });
    return result;
  };
  let count = 0;
  let cursor: string | undefined;
  do {
    const { clusters, next } = await registry.readPage({ state: "waiting", limit: PAGE_TOKENS, cursor });
    const chosen = clusters.filter(
      (it) => withPause(it, pauses) !== it && (hash === undefined || hashToken(it.token) === hash),
    );
    for (const changed of await Promise.all(chosen.map(({ token }) => change(token)))) count += changed;
    cursor = next;
  } while (cursor !== undefined);
  return count;
}

export function describePause(count: number): string {
  return (
    `paused ${plural(count, "waiting token")}, because a cluster may have formed since the backup; ` +
    "if the service was stopped when the backup was taken, run `quorate registry reopen --all` once it is running, with its --data-dir or --store flags"
  );
}
