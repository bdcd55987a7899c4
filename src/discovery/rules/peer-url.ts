/**
 * Parses peer URLs like etcd (`pkg/types/urls.go` NewURLs): only a scheme, a host and a port. etcd also accepts `unix`,
 * `unixs` and a query. We reject those, because no other machine could use them. Pure.
 */

import ipaddr from "ipaddr.js";
import { IPV4_REGEX } from "valibot";
import { joinHostPort } from "#lib/host-port.ts";
import { isLoopbackHost } from "#lib/local-host.ts";
import { parseIpv6 } from "#lib/parse-ipv6.ts";
import type { Scheme } from "./cluster.ts";
import { normalizeHostName } from "./dns/domain-name.ts";
import { rejectRequest } from "./rejection.ts";

/** The scope of a host's address. It is unknown (`name`) for host names other than `localhost`. */
export type Reach = "name" | "loopback" | "unspecified" | "link-local" | "private" | "public" | "other";

export interface PeerUrl {
  /** The original text. */
  readonly text: string;
  readonly scheme: Scheme;
  /** A lower-case name without a trailing dot, or an address in its shortest form without brackets. */
  readonly host: string;
  readonly port: number;
  readonly reach: Reach;
}

const SHAPE = /^([a-z][a-z0-9+.-]*):\/\/(.*)$/i;
const AUTHORITY = /^(?:\[([^\]]*)\]|([^:[\]]*))(?::([^:]*))?$/;
const PORT_MAX = 65_535;
const REACH_BY_RANGE: Readonly<Record<string, Reach>> = {
  loopback: "loopback",
  unspecified: "unspecified",
  linkLocal: "link-local",
  private: "private",
  uniqueLocal: "private",
  carrierGradeNat: "private",
  unicast: "public",
};

/** @throws RefusedError value_malformed. */
export function parsePeerUrl(text: string, kind: "peer" | "client" = "peer"): PeerUrl {
  const rejectMalformed = (problem: string): never =>
    rejectRequest("value_malformed", `${kind} URL ${JSON.stringify(text)} ${problem}`);
  const shape = SHAPE.exec(text);
  if (shape === null)
    return rejectMalformed(
      'is not a URL: expected http:// or https://, a host, and a port, such as "http://10.0.1.10:2380"',
    );
  const scheme = (shape[1] ?? "").toLowerCase();
  const rest = shape[2] ?? "";
  if (scheme !== "http" && scheme !== "https")
    return rejectMalformed(`has the scheme "${scheme}": expected http or https`);
  if (rest.includes("@"))
    return rejectMalformed("contains a user name: expected only host and port after the scheme");
  if (/[/?#]/.test(rest))
    return rejectMalformed(
      "has a path, query or fragment after its port: expected only host and port after the scheme",
    );
  const authority = AUTHORITY.exec(rest);
  if (authority === null)
    return rejectMalformed("has an invalid host or port: an IPv6 address needs [brackets]");
  const [, bracketed, plain, portText] = authority;
  if ((bracketed ?? plain ?? "") === "")
    return rejectMalformed("has no host: etcd needs an address or name that the other members can reach");
  if (portText === undefined || portText === "")
    return rejectMalformed("has no port: etcd's default is 2380");
  const port = /^\d{1,5}$/.test(portText) ? Number(portText) : 0;
  if (port < 1 || port > PORT_MAX)
    return rejectMalformed(`has the port "${portText}": expected 1 to ${PORT_MAX}`);
  const host = bracketed === undefined ? readPlainHost(plain ?? "") : readIpv6(bracketed);
  if (host === undefined)
    return rejectMalformed(`has the host "${bracketed ?? plain}", which is neither a name nor an address`);
  if (host.range === "multicast" || host.range === "broadcast")
    return rejectMalformed(`has the ${host.range} address ${host.host}: no member can listen there`);
  return { text, scheme, host: host.host, port, reach: classifyReach(host) };
}

/** A stored host may have a Kelvin sign instead of a K. Its token must still open, so that it can be corrected. */
export function parseStoredUrl(text: string): PeerUrl {
  return { ...parsePeerUrl(text.replaceAll("\u212a", "K")), text };
}

/** Cached, because every new member is compared with all existing members. */
const parsedUrls = new WeakMap<readonly string[], readonly PeerUrl[]>();

/** Returns the parsed URLs of a registered member. The member's own `peerUrls` array is the cache key. */
export function parseKnownUrls(texts: readonly string[]): readonly PeerUrl[] {
  const urls = parsedUrls.get(texts) ?? texts.map(parseStoredUrl);
  parsedUrls.set(texts, urls);
  return urls;
}

/** The inverse of `parseKnownUrls`. It also fills that function's cache, so that these URLs are not parsed again. */
export function toUrlTexts(urls: readonly PeerUrl[]): readonly string[] {
  const texts = urls.map(({ text }) => text);
  parsedUrls.set(texts, urls);
  return texts;
}

/** Returns a form that is equal for all spellings of the same URL. */
export function toCanonicalUrl(url: PeerUrl): string {
  return `${url.scheme}://${formatAuthority(url)}`;
}

/** Returns the canonical `host:port`. */
export function formatAuthority(url: PeerUrl): string {
  return joinHostPort(url.host, url.port);
}

/** Returns whether only the member's own machine can reach the URL. */
export function isLocalOnly(url: PeerUrl): boolean {
  return url.reach === "loopback" || url.reach === "unspecified";
}

/** Whether the URL has an IP address that other machines can reach. */
export function isRealAddress(url: PeerUrl): boolean {
  return url.reach !== "name" && !isLocalOnly(url);
}

/** Whether the URL's host is an IP address instead of a name. */
export function hasAddress({ host }: PeerUrl): boolean {
  return /^[\d.]+$|:/.test(host);
}

interface Host {
  readonly host: string;
  /** ipaddr.js's name for the address block; undefined for a host name. */
  readonly range: string | undefined;
}

function readPlainHost(text: string): Host | undefined {
  // Like Go, the pattern rejects "010.0.0.1", because parsers disagree on whether it is octal.
  if (IPV4_REGEX.test(text)) return { host: text, range: ipaddr.IPv4.parse(text).range() };
  const host = normalizeHostName(text);
  return host === undefined ? undefined : { host, range: undefined };
}

function readIpv6(text: string): Host | undefined {
  // A zone is written "%25eth0" inside a URL (RFC 6874).
  const [address = "", zone, ...rest] = text.split("%25");
  const parsed = parseIpv6(address);
  if (rest.length > 0 || parsed === undefined || address.includes("%")) return undefined;
  if (zone !== undefined && !/^[A-Za-z0-9_.-]+$/.test(zone)) return undefined;
  return { host: parsed.toString() + (zone === undefined ? "" : `%${zone}`), range: parsed.range() };
}

function classifyReach({ host, range }: Host): Reach {
  if (range !== undefined) return REACH_BY_RANGE[range] ?? "other";
  return isLoopbackHost(host) ? "loopback" : "name";
}
