/** Parses and builds discovery URLs, and parses `--discovery-proxy`. */
import { unescape as decode } from "node:querystring";
import { MINTED_TOKEN } from "#discovery-api/messages/protocol.ts";
import { containsSecret } from "#discovery-api/signed/secret-checksum.ts";
import { RefusedError } from "#lib/errors.ts";
import { hideSecrets } from "#lib/hide-secrets.ts";
import { ZonedUrl } from "#net/client/zoned-url.ts";

/** Normalizes a discovery URL as etcd does: drops credentials and fragment, and keeps the query. */
export function parseTokenUrl(text: string): URL {
  if (containsSecret(text))
    throw new RefusedError("token_url", "expected a discovery URL, but got the secret of a join URL", {
      advice: "give the join URL to `quorate join`",
    });
  const fail = (what: string): never => {
    throw new RefusedError(
      "token_url",
      `${JSON.stringify(hideSecrets(text))} is not a discovery URL: ${what}`,
      { advice: "get one with `quorate new`" },
    );
  };
  const url = ZonedUrl.canParse(text) ? new ZonedUrl(text) : fail("it is not a URL");
  if (url.protocol !== "http:" && url.protocol !== "https:") fail("its scheme is not http or https");
  if (/^\/*$/.test(url.pathname)) fail("it has no token after the host");
  if (url.pathname === "/new") fail("it creates a new token on each request");
  url.pathname = url.pathname.replaceAll(/\/{2,}/g, "/");
  url.username = "";
  url.password = "";
  url.hash = "";
  return url;
}

/**
 * Returns the URL at which quorate serves a token.
 * @param folder The key prefix under which a custom token is stored.
 */
export function buildTokenUrl(server: string, token: string, folder = ""): URL {
  const path = token.split("/").filter(Boolean).map(encodeURIComponent).join("/");
  return new ZonedUrl(
    `${server.replace(/\/+$/, "")}/${MINTED_TOKEN.test(path) ? "" : `v2/keys/${folder}`}${path}`,
  );
}

/** Returns the path of a token, or of `below` in it, relative to the service's URL. A custom token's slashes are escaped. */
export function toEditPath(token: string, below?: string): string {
  const folder = /^(?:[0-9a-f]{8}){4,6}$/.test(token) ? "" : "v2/keys/";
  return `${folder}${encodeURIComponent(token)}${below === undefined ? "" : `/${below}`}`;
}

/** Whether a name is the hash that the lists and the log show in place of a token. */
export function isTokenHash(name: string): boolean {
  return /^[0-9a-f]{12}$/.test(name);
}

/** The inverse of `buildTokenUrl`. Text that is not a URL is returned unchanged. */
export function extractToken(text: string): string {
  if (!/^https?:\/\//.test(text) || !ZonedUrl.canParse(text)) return text;
  return decode(new ZonedUrl(text).pathname.replace(/\/+$/, "").replace(/^.*?\/v2\/keys\/|^.*\//, ""));
}

/**
 * Parses `--discovery-proxy`. Empty text means no proxy, and the default scheme is http, as in etcd.
 * @throws RefusedError discovery_proxy
 */
export function parseProxy(text: string): URL | undefined {
  if (text === "") return undefined;
  const url = text.includes("://") ? text : `http://${text}`;
  if (/^https?:\/\/./i.test(url) && URL.canParse(url)) return new URL(url);
  throw new RefusedError(
    "discovery_proxy",
    `invalid proxy address ${JSON.stringify(text)}: expected http://HOST:PORT (--discovery-proxy)`,
  );
}
