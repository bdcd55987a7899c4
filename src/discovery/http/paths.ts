/** The paths of tokens: `/TOKEN` for minted and signed ones, and `/v2/keys/ANY/PATH` for custom ones. Pure. */
import { isCustom, isMemberId, type TokenCluster } from "../rules/cluster.ts";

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
  return collapseSlashes(getRawPath(url));
}

/** @param target An absolute URL, or a path with its query. */
function getRawPath(target: string): string {
  const start = target.startsWith("/") ? 0 : target.indexOf("/", "https://".length);
  const [path = ""] = target.slice(start).split(/[?#]/, 1);
  return path;
}

/** Whether the URL parser would rewrite a request's path. It resolves dot segments, and takes a backslash for a slash. */
export function hasDotSegment(target: string): boolean {
  return /[.%\\]/.test(target) && /\/(?:\.|%2e){1,2}(?:\/|$)|\\/i.test(getRawPath(target));
}

/**
 * Whether a request's path names something else once its empty and dot segments are dropped, as `$URL/$ID` does if the
 * variable is unset. Most clients resolve dot segments themselves, which leaves a slash at the end.
 */
export function hasVoidSegment(target: string, method: string): boolean {
  const path = getRawPath(target).replaceAll(/%2e/gi, ".");
  const segments = path.replace(/^\/+/, "").split(/[/\\]|%2f/i);
  // A discovery URL may end with a slash, and some clients append their ID to it with another one.
  const isRegistration = method === "PUT" && isMemberId(segments.at(-1) ?? "");
  return segments.some((it) => it === "." || it === ".." || (it === "" && !isRegistration));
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
  const folder = isCustom(cluster) ? KEYS_ROOT : "/";
  return folder + encodeURI(cluster.token).replaceAll(/[?#]/g, encodeURIComponent);
}
