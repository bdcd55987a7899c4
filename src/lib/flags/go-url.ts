/**
 * Parses URLs like etcd and Go's `net/url`, which keeps a host as it was written. IDs are hashed from a URL's text, so
 * that text must match etcd's exactly. Pure. Source: etcd `client/pkg/types/{urls,urlsmap}.go`.
 */

import { encodeRawText } from "../bytes/raw-text.ts";
import { decodeZone } from "../ipv6-zone.ts";

/** A URL to listen on or to advertise, as etcd reads it. */
export interface ListenUrl {
  readonly scheme: "http" | "https" | "unix" | "unixs";
  /** A name or an address, without brackets. For unix schemes it is the socket's path. */
  readonly host: string;
  /** 0 for unix schemes, and for "any free port". */
  readonly port: number;
  /** The URL as Go's net/url prints it. */
  readonly text: string;
}

/** Parses comma-separated URLs, sorts them and removes duplicates. @throws Error with etcd's message. */
export function parseUrls(list: string): readonly ListenUrl[] {
  const urls = new Map(list.split(",").map((text) => [parseUrl(text.trim()).text, parseUrl(text.trim())]));
  return [...urls.values()].toSorted((a, b) => (a.text < b.text ? -1 : a.text > b.text ? 1 : 0));
}

/** Parses one URL to listen on or to advertise. @throws Error with etcd's message. */
export function parseUrl(given: string): ListenUrl {
  const { scheme, host, path, text } = splitUrl(given);
  if (scheme === "unix" || scheme === "unixs") return { scheme, host: `${host}${path}`, port: 0, text };
  if (scheme !== "http" && scheme !== "https")
    throw new Error(`URL scheme must be http, https, unix, or unixs: ${given}`);
  const address = splitHostPort(host);
  if (address === undefined) throw new Error(`URL address does not have the form "host:port": ${given}`);
  if (path !== "") throw new Error(`URL must not contain a path: ${given}`);
  return { scheme, ...address, text };
}

interface UrlParts {
  readonly scheme: string;
  readonly host: string;
  readonly path: string;
  /** The whole URL, with the scheme in lower case and non-ASCII bytes of host and path as `%XX`. */
  readonly text: string;
}

/** Implements the part of Go's `url.Parse` that etcd's checks depend on. */
function splitUrl(given: string): UrlParts {
  const fail = (why: string): never => {
    throw new Error(`parse ${JSON.stringify(given)}: ${why}`);
  };
  if (given.split("").some((each) => each < " " || each === "\u007f"))
    fail("net/url: invalid control character in URL");
  if (given.startsWith(":")) fail("missing protocol scheme");
  const match = /^([a-z][a-z0-9+.-]*):(.*)$/is.exec(given);
  if (match === null) {
    if (/^[^/?#]*:/.test(given)) fail("first path segment in URL cannot contain colon");
    return { scheme: "", host: "", path: given, text: given };
  }
  const [, scheme = "", rest = ""] = match;
  const text = `${scheme.toLowerCase()}:${rest.replace(/^[^?#]*/, escapeNonAscii)}`;
  const authority = /^\/\/([^/?#]*)([^?#]*)/.exec(rest);
  if (authority === null) return { scheme: scheme.toLowerCase(), host: "", path: rest, text };
  const [, user = "", host = ""] = /^(.*@)?(.*)$/s.exec(authority[1] ?? "") ?? [];
  if (user !== "") fail("URL must not contain a user name");
  if (/^\[[^\]]*$/.test(host)) fail("missing ']' in host");
  const port = host.startsWith("[")
    ? host.slice(host.lastIndexOf("]") + 1)
    : (/:[^:]*$/.exec(host)?.[0] ?? "");
  if (!/^(?::\d*)?$/.test(port)) fail(`invalid port ${JSON.stringify(port)} after host`);
  const [, rawZone] = /^\[[^%]*(%(?!25).{0,2})/.exec(host) ?? [];
  if (rawZone !== undefined)
    fail(`invalid URL escape ${JSON.stringify(rawZone)}; write the % before a zone as %25`);
  const bad = /[ "<>^`{|}\\]/.exec(host);
  if (bad !== null) fail(`invalid character ${JSON.stringify(bad[0])} in host name`);
  return { scheme: scheme.toLowerCase(), host, path: authority[2] ?? "", text };
}

function escapeNonAscii(text: string): string {
  return text.replaceAll(/[^\0-\u007f]+/g, (some) =>
    Array.from(encodeRawText(some), (byte) => `%${byte.toString(16).toUpperCase()}`).join(""),
  );
}

/** Works like Go's `net.SplitHostPort`, and returns undefined on failure. An empty port becomes 0. */
function splitHostPort(host: string): { readonly host: string; readonly port: number } | undefined {
  const match = /^(?:\[([^\]]*)\]|([^[\]:]*)):(\d*)$/.exec(host);
  const port = Number(match?.[3] ?? 0);
  if (match === null || port > 65_535) return undefined;
  return { host: match[2] ?? decodeZone(match[1] ?? ""), port };
}

/**
 * Parses `NAME=URL,NAME=URL…` (`--initial-cluster`) into the sorted URLs of each name. Names may repeat.
 * @throws Error with etcd's message.
 */
export function parseUrlsMap(text: string): ReadonlyMap<string, readonly string[]> {
  const given = new Map<string, string[]>();
  for (const piece of text.split(",").filter((part) => part !== "")) {
    const at = piece.indexOf("=");
    const name = at === -1 ? piece : piece.slice(0, at);
    const url = at === -1 ? "" : piece.slice(at + 1);
    given.getOrInsert(name, []).push(url);
  }
  return new Map(
    [...given].map(([name, urls]) => [name, urls.map((url) => parseUrl(url.trim()).text).toSorted()]),
  );
}

/** The inverse of `parseUrlsMap`. The pairs are sorted, as in etcd. */
export function formatUrlsMap(map: ReadonlyMap<string, readonly string[]>): string {
  return [...map]
    .flatMap(([name, urls]) => urls.map((url) => `${name}=${url}`))
    .toSorted()
    .join(",");
}
