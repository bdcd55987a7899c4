/** Parses request paths: `/TOKEN/…` for minted and signed tokens and `/v2/keys/ANY/PATH/…` for custom tokens. Pure. */
import { copyStrings } from "#lib/bytes/copy-strings.ts";
import { isDnsToken, isMemberId, type MemberId, type Token, type TokenCluster } from "../rules/cluster.ts";
import { isMintedToken } from "../rules/domain-name.ts";
import { isSignedToken } from "../rules/signed/signed-only.ts";

/** The longest custom token, including slashes. */
const CUSTOM_TOKEN_LENGTH_MAX = 255;

/** The prefix of etcd's v2 keys API. Keys in responses are relative to it. */
const KEYS_ROOT = "/v2/keys/";

const CONTROL = /\p{Cc}/u;

export type NodeName =
  | { readonly type: "directory" }
  | { readonly type: "member"; readonly id: MemberId }
  | { readonly type: "config" }
  | { readonly type: "size" }
  /** A key below a token that can never exist. */
  | { readonly type: "none"; readonly name: string };

export interface KeyName {
  readonly token: Token;
  readonly kind: TokenCluster["kind"];
  /** etcd's key of the token's directory, with its leading slash. */
  readonly key: string;
  readonly node: NodeName;
}

/** Removes repeated and trailing slashes: `//TOKEN//` becomes `/TOKEN`. */
function collapseSlashes(path: string): string {
  let clean = path.includes("//") ? path.replaceAll(/\/{2,}/g, "/") : path;
  if (clean.length > 1 && clean.endsWith("/")) clean = clean.slice(0, -1);
  return clean;
}

/** Returns the path of an absolute URL, with slashes collapsed and still percent-encoded. */
export function parseUrlPath(url: string): string {
  const start = url.indexOf("/", 8);
  let end = url.indexOf("?", start);
  if (end === -1) end = url.length;
  const hash = url.indexOf("#", start);
  if (hash !== -1 && hash < end) end = hash;
  return collapseSlashes(url.slice(start, end));
}

/**
 * Returns the keys that a path may refer to, most likely first. A custom path is ambiguous: `discovery/abc` is either a
 * token or the member `abc` of the token `discovery`.
 * @param path A result of `parseUrlPath`.
 * @returns undefined if the percent-encoding is invalid.
 */
export function parseKeyNames(path: string): readonly KeyName[] | undefined {
  const decoded = decodePath(path);
  if (decoded === undefined) return undefined;
  if (CONTROL.test(decoded)) return [];
  return decoded.startsWith(KEYS_ROOT)
    ? parseCustomNames(decoded.slice(KEYS_ROOT.length))
    : parseMintedNames(decoded);
}

function parseMintedNames(path: string): readonly KeyName[] {
  const end = path.indexOf("/", 1);
  // The token becomes the key of caches and waiting lists, which must not keep the rest of the URL.
  const key = copyStrings(end === -1 ? path : path.slice(0, end));
  const token = key.slice(1);
  const kind = isMintedToken(token) ? "minted" : "signed";
  if (kind === "signed" && !isSignedToken(token)) return [];
  return [
    { token: token as Token, kind, key, node: parseNodeName(end === -1 ? undefined : path.slice(end + 1)) },
  ];
}

function parseCustomNames(path: string): readonly KeyName[] {
  const segments = path.split("/");
  // No custom token may take the name of a signed token, or look like one of its keys.
  if (isSignedToken(segments[0] ?? "")) return parseMintedNames(`/${path}`);
  const name = (count: number): readonly KeyName[] => {
    const token = copyStrings(segments.slice(0, count).join("/"));
    // A minted token must have only one URL, because member IDs hash that URL.
    if (count < 1 || token.length > CUSTOM_TOKEN_LENGTH_MAX || isMintedToken(token)) return [];
    const rest = count < segments.length ? segments.slice(count).join("/") : undefined;
    return [{ token: token as Token, kind: "custom", key: `/${token}`, node: parseNodeName(rest) }];
  };
  const config = segments.indexOf("_config");
  if (config !== -1) return name(config);
  return [...name(segments.length), ...name(segments.length - 1)];
}

/** Explains why a path below `/v2/keys` has an empty or overlong token name. Returns undefined for other paths. */
export function findCustomNameProblem(path: string): string | undefined {
  const decoded = decodePath(path);
  if (decoded?.startsWith(KEYS_ROOT) !== true) return undefined;
  const segments = decoded.slice(KEYS_ROOT.length).split("/");
  const config = segments.indexOf("_config");
  if (config === 0) return "the token has no name; expected /v2/keys/NAME/_config/size";
  const token = segments.slice(0, config === -1 ? undefined : config).join("/");
  return token.length > CUSTOM_TOKEN_LENGTH_MAX
    ? `the token's name is too long; the limit is ${CUSTOM_TOKEN_LENGTH_MAX} characters`
    : undefined;
}

/** @param rest The path below the token, without its leading slash. */
function parseNodeName(rest: string | undefined): NodeName {
  if (rest === undefined) return { type: "directory" };
  if (rest === "_config") return { type: "config" };
  if (rest === "_config/size") return { type: "size" };
  return isMemberId(rest) ? { type: "member", id: rest } : { type: "none", name: rest };
}

/**
 * Returns a token's discovery URL. If a member has registered, this is the URL that it used, because new members must
 * spell it exactly the same.
 */
export function getDiscoveryUrl(cluster: TokenCluster, base: string): string {
  const { token, kind } = cluster;
  const members = isDnsToken(cluster) ? [] : cluster.members;
  const used = members.find(({ discoveryUrl }) => discoveryUrl !== undefined)?.discoveryUrl;
  return (
    used ??
    `${base}${kind === "custom" ? KEYS_ROOT : "/"}${encodeURI(token).replaceAll(/[?#]/g, encodeURIComponent)}`
  );
}

/** Returns undefined if the percent-encoding is invalid. */
export function decodePath(path: string): string | undefined {
  if (!path.includes("%")) return path;
  try {
    return collapseSlashes(decodeURIComponent(path));
  } catch {
    return undefined;
  }
}
