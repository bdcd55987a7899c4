/** The paths of tokens: `/TOKEN` for minted and signed ones, and `/v2/keys/ANY/PATH` for custom ones. Pure. */
import type { TokenCluster } from "../rules/cluster.ts";

/** A minted token has 32 or 40 hex digits, and a signed token has 48. */
const TOKEN = "(?:[0-9a-f]{8}){4,6}";

/** `/:token`, restricted so that other paths are not mistaken for tokens. */
export const TOKEN_ROUTE = `/:token{${TOKEN}}`;

/** The prefix of etcd's v2 keys API. Keys in responses are relative to it. */
export const KEYS_ROOT = "/v2/keys/";

const TOKEN_PATH = new RegExp(`^/(?:${TOKEN}|v2/keys)(?:/|$)`);

/** Whether a path belongs to a token of any kind. */
export function isTokenPath(path: string): boolean {
  return TOKEN_PATH.test(path);
}

/**
 * Returns the path of an absolute URL without repeated and trailing slashes, which etcd ignores too. Unlike hono's
 * `getPath`, it decodes nothing, because a member's ID is a hash of the URL as the member spells it.
 */
export function parseUrlPath(url: string): string {
  const [path = ""] = url.slice(url.indexOf("/", "https://".length)).split(/[?#]/, 1);
  return collapseSlashes(path);
}

/** Returns undefined if the percent-encoding is invalid. */
export function decodePath(path: string): string | undefined {
  try {
    return collapseSlashes(decodeURIComponent(path));
  } catch {
    return undefined;
  }
}

function collapseSlashes(path: string): string {
  return path.replaceAll(/\/{2,}/g, "/").replace(/(?<=.)\/$/, "");
}

/**
 * Returns a token's discovery URL. If a member has registered, this is the URL that it used, because new members must
 * spell it exactly the same.
 */
export function getDiscoveryUrl(cluster: TokenCluster, base: string): string {
  const members = cluster.kind === "open" ? cluster.members : [];
  return (
    members.find(({ discoveryUrl }) => discoveryUrl !== undefined)?.discoveryUrl ??
    base + getTokenPath(cluster)
  );
}

export function getTokenPath(cluster: TokenCluster): string {
  const folder = cluster.kind === "open" && cluster.isCustom ? KEYS_ROOT : "/";
  return folder + encodeURI(cluster.token).replaceAll(/[?#]/g, encodeURIComponent);
}
