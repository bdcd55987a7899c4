/** Parses the values of the flags of `quorate serve`. Each function throws an error that says what it expected. */
import { isIP } from "node:net";
import { adviseAsciiDomain } from "#lib/flags/ascii-domain.ts";
import { parseHostPort } from "#lib/flags/parse-host-port.ts";
import type { HostPort } from "#lib/host-port.ts";
import { decodeZone } from "#lib/ipv6-zone.ts";
import { parseNetwork } from "#lib/networks.ts";
import { ZonedUrl } from "#net/client/zoned-url.ts";
import { normalizeDnsName } from "../rules/dns/domain-name.ts";

export interface HttpAddress extends HostPort {
  readonly scheme: "http" | "https";
}

export function parseHttpAddress(given: string): HttpAddress {
  const match = /^(https?):\/\/(.+?)\/?$/i.exec(given);
  if (match === null) throw new Error("expected http://HOST:PORT or https://HOST:PORT");
  const { host, port } = parseHostPort(decodeZone(match[2] ?? ""));
  return { scheme: match[1]?.toLowerCase() === "https" ? "https" : "http", host, port };
}

/** The port defaults to 53. The host must be an IP address, because it also authorises zone transfers. */
export function parseSecondary(given: string): HostPort {
  if (isIP(given) !== 0) return { host: given, port: 53 };
  const { host, port } = parseHostPort(/:\d+$/.test(given) ? given : `${given}:53`);
  if (isIP(host) === 0 || port === 0) throw new Error("expected ADDRESS or ADDRESS:PORT");
  return { host, port };
}

export function parseAddress(given: string): string {
  if (isIP(given) === 0) throw new Error("expected an IP address");
  return given;
}

export function parseNetworkText(given: string): string {
  parseNetwork(given);
  return given;
}

export function parseFollowedNetwork(given: string): string {
  const word = given.toLowerCase();
  if (word === "private" || word === "off") return word;
  if (!/^[\d.]+(?:\/|$)|:/.test(given))
    throw new Error("expected private, off, or a network such as 10.0.0.0/8");
  return parseNetworkText(given);
}

export function parseDomain(given: string): string {
  const domain = normalizeDnsName(given);
  if (domain === undefined || isIP(domain) !== 0) {
    throw new Error(adviseAsciiDomain(given) ?? "expected a domain name such as discovery.example.com");
  }
  return domain;
}

/** The characters are limited to those that need no escaping in a `mailto:` URL or in HTML. */
export function parseEmail(given: string): string {
  if (given !== "" && !/^[\w.+-]{1,64}@[a-z\d-]+(?:\.[a-z\d-]+)+$/i.test(given))
    throw new Error("expected an email address such as ops@example.com");
  return given;
}

export function parseDirectory(given: string): string {
  const url = URL.canParse(given) ? new URL(given) : undefined;
  if (url?.protocol !== "https:" || url.username !== "" || url.password !== "")
    throw new Error("expected a URL such as https://ca.example.com/directory");
  return url.href;
}

/** Returns the canonical URL: lower-case host, no default port and no trailing slash. */
export function parsePublicUrl(given: string): string {
  if (given === "") return "";
  const url = ZonedUrl.canParse(given) ? new ZonedUrl(given) : undefined;
  const isBase =
    url !== undefined && ["http:", "https:"].includes(url.protocol) && url.search === "" && url.hash === "";
  if (!isBase || url.username !== "" || url.password !== "") {
    throw new Error("expected a URL such as https://discovery.example.com");
  }
  return `${url.addZone(url.origin)}${url.pathname.replaceAll(/\/{2,}/g, "/").replace(/\/$/, "")}`;
}
