/** The errors for data from before version 0.5, which this version rejects without changing it. */
import type { Token } from "../rules/cluster.ts";
import { hashToken } from "../rules/hash-token.ts";
import { StoreError } from "./store.ts";

const SEE_GUIDE = "see `quorate docs discovery/upgrade older-registries`";

export function rejectOlderFormat(path: string, format: number): never {
  throw new StoreError("registry_older", path, `it has format ${format}, which is from before quorate 0.5`, {
    advice: `convert it with quorate 0.5 first (${SEE_GUIDE})`,
  });
}

/**
 * Rejects a registry because version 0.2 published one of its tokens as `TOKEN.ZONE`. It cannot be treated like other
 * tokens: its members would lose their host names, and anybody who has seen such a name might be able to edit it.
 */
export function rejectOlderToken(location: string, token: Token): never {
  const hash = hashToken(token);
  throw new StoreError(
    "registry_older",
    location,
    `the token with the hash ${hash} has a DNS name of quorate 0.2, which this version cannot publish`,
    { advice: `go back to quorate 0.5, and delete the token once no cluster uses that name (${SEE_GUIDE})` },
  );
}
