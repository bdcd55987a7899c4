/**
 * Determines the base of discovery URLs. etcd hashes the URL's text into its IDs, so members that were started with
 * different spellings reject each other.
 */
import type { ServerCall } from "#etcd-api/server/service.ts";

import type { ClientAddresses, HttpOrigin } from "./client-address.ts";

/** A host name or a bracketed IPv6 address, with an optional port. */
const HOST = /^(?:[a-z0-9_](?:[a-z0-9._-]{0,253}[a-z0-9_.])?|\[[0-9a-f:.]{2,45}\])(?::\d{1,5})?$/;

/**
 * Longer discovery URLs are not recognised, because the URL is stored with each member and appears many times on the
 * token's page.
 */
const DISCOVERY_URL_LENGTH_MAX = 512;

export class PublicUrls {
  /** The canonical value of `--public-url`. Without it, the request's Host or X-Forwarded-Host header is used. */
  readonly publicUrl: string | undefined;
  readonly #clients: ClientAddresses;
  readonly #fallback: string;

  /** @param fallback The base URL for requests without a valid Host header. */
  constructor(publicUrl: string | undefined, clients: ClientAddresses, fallback: string) {
    this.publicUrl = publicUrl;
    this.#clients = clients;
    this.#fallback = fallback;
  }

  /** Returns the canonical base URL for a request, without a trailing slash. */
  getBaseUrl(c: HttpOrigin): string {
    if (this.publicUrl !== undefined) return this.publicUrl;
    const [scheme, host] = this.#getSchemeAndHost(c);
    return toCanonicalBase(`${scheme}://${host}`) ?? this.#fallback;
  }

  /** Returns the canonical base URL for a gRPC call, without a trailing slash. */
  getCallBaseUrl({ origin = "" }: Pick<ServerCall, "origin">): string {
    return this.publicUrl ?? toCanonicalBase(origin) ?? this.#fallback;
  }

  /** Lists the discovery URLs that a member may have been started with, given the token's path and query. */
  listCandidates(c: HttpOrigin, path: string, query: string): readonly string[] {
    const [, host] = this.#getSchemeAndHost(c);
    const bases = [`http://${host}`, `https://${host}`];
    if (this.publicUrl !== undefined) bases.push(this.publicUrl);
    return bases
      .flatMap((base) => [`${base}${path}${query}`, `${base}${path}/${query}`])
      .filter((url) => url.length <= DISCOVERY_URL_LENGTH_MAX);
  }

  #getSchemeAndHost(c: HttpOrigin): [scheme: string, host: string] {
    const url = c.req.url;
    const scheme = url.startsWith("https:") ? "https" : "http";
    const forwarded = this.#clients.getForwardedOrigin(c);
    const proto = forwarded?.proto === "https" || forwarded?.proto === "http" ? forwarded.proto : scheme;
    const given = c.env?.incoming?.headers.host;
    return [proto, forwarded?.host ?? given ?? url.slice(scheme.length + 3, url.indexOf("/", 8))];
  }
}

/** Returns the origin in lower case, without a default port or a trailing slash or dot. Undefined if it is invalid. */
function toCanonicalBase(text: string): string | undefined {
  const match = /^(https?):\/\/([^/]+)\/*$/i.exec(text);
  const scheme = match?.[1]?.toLowerCase();
  const host = match?.[2]?.toLowerCase();
  if (scheme === undefined || host === undefined || !HOST.test(host) || !URL.canParse(text)) return undefined;
  const [, name = "", port] = /^(.*?)\.?(?::(\d+))?$/.exec(host) ?? [];
  if (port !== undefined && (Number(port) < 1 || Number(port) > 65_535)) return undefined;
  const isDefault = port === undefined || Number(port) === (scheme === "https" ? 443 : 80);
  return `${scheme}://${name}${isDefault ? "" : `:${Number(port)}`}`;
}
