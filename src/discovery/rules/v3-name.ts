/**
 * Maps between registry tokens and the names used with `--discovery-token`. Pure. A minted token is its own name. Any
 * other name is a custom token below `_etcd/registry/`, where the v2 API serves the same keys.
 */
import { hasJoinSecret } from "#lib/hide-secrets.ts";
import type { Token } from "./cluster.ts";
import { isMintedToken } from "./dns/domain-name.ts";
import { isSignedToken } from "./signed/signed-only.ts";

const CUSTOM_FOLDER = "_etcd/registry/";
/**
 * A placeholder for a signed token. Any value works, because v3 rejects every signed token, whether or not it exists.
 */
const ANY_SIGNED_TOKEN = "0".repeat(48);

/** Returns the token for a value of `--discovery-token`, which must have no redundant slashes. */
export function v3NameToToken(name: string): Token {
  // A join URL counts as a signed token, so that no error repeats the secret and no custom token can take its place.
  const signed = hasJoinSecret(name) ? ANY_SIGNED_TOKEN : name.replace(/^https?:.*\//, "");
  if (isSignedToken(signed)) return signed;
  return isMintedToken(name) ? name : ((CUSTOM_FOLDER + name) as Token);
}

/** Returns the value of `--discovery-token`, or undefined for a custom token that v3 clients cannot address. */
export function tokenToV3Name(token: Token): string | undefined {
  const text: string = token;
  if (isMintedToken(text)) return text;
  const name = text.startsWith(CUSTOM_FOLDER) ? text.slice(CUSTOM_FOLDER.length) : "";
  // A custom name that looks like a minted or signed token would be ambiguous.
  return name === "" || v3NameToToken(name) !== token ? undefined : name;
}
