/**
 * The name of a token in the v3 protocol (`--discovery-token`), and in the registry. Pure. A minted token is its own name;
 * any other name is the custom token below `_etcd/registry/`, where the etcd v2 API keeps the same keys.
 */
import type { Token } from "./cluster.ts";
import { isMintedToken } from "./domain-name.ts";

const CUSTOM_FOLDER = "_etcd/registry/";

/** @param name As `--discovery-token` has it, and without slashes that mean nothing. */
export function tokenOfV3Name(name: string): Token {
  return isMintedToken(name) ? name : ((CUSTOM_FOLDER + name) as Token);
}

/** @returns undefined for a custom token that v3 has no key for. */
export function v3NameOf(token: Token): string | undefined {
  const text: string = token;
  if (isMintedToken(text)) return text;
  const name = text.startsWith(CUSTOM_FOLDER) ? text.slice(CUSTOM_FOLDER.length) : "";
  // Below the folder a name that looks minted would be two tokens.
  return name === "" || isMintedToken(name) ? undefined : name;
}
