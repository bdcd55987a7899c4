/**
 * Parses and cleans request targets like Go's server and its `ServeMux`, which redirects to the cleaned path. Pure.
 * Source: Go `net/http/server.go` cleanPath, Redirect; `net/url/url.go`.
 */
import { cleanPath } from "#etcd-core/state/v2store/path.ts";
import { unescapePercent } from "./go-query.ts";

export interface RequestTarget {
  /** The decoded path. */
  readonly path: string;
  /** The raw query, without `?`. */
  readonly query: string;
  /** The host of an absolute target (`http://HOST/…`), which overrides the Host header. */
  readonly host: string | undefined;
}

const ABSOLUTE = /^[a-z][a-z0-9+.-]*:\/\/([^/?]*)/i;

/**
 * Splits a request target into path, query and host.
 * @returns undefined if the target has an invalid escape, or is neither a path nor a URL.
 */
export function parseTarget(target: string): RequestTarget | undefined {
  const host = target.startsWith("/") ? undefined : ABSOLUTE.exec(target);
  const text = host === undefined || host === null ? target : target.slice(host[0].length);
  const end = text.indexOf("?");
  const path = unescapePercent(end === -1 ? text : text.slice(0, end));
  if (typeof path !== "string" || host === null) return undefined;
  return { path, query: end === -1 ? "" : text.slice(end + 1), host: host?.[1] };
}

/** Cleans a path like `ServeMux`, which keeps a trailing slash. */
export function cleanMuxPath(path: string): string {
  const clean = cleanPath(path);
  return path.endsWith("/") && clean !== "/" ? `${clean}/` : clean;
}

/** Builds a `Location` header from a decoded path. */
export function formatLocationHeader(path: string, query: string): string {
  // Go escapes a few characters that `encodeURI` keeps.
  const text = encodeURI(path.toWellFormed()).replace(
    /[!#'()*?]/g,
    (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`,
  );
  return query === "" ? text : `${text}?${query}`;
}

const HTML_ESCAPES: Readonly<Record<string, string>> = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&#34;",
  "'": "&#39;",
};

/** The body of Go's 301. */
export function renderMovedPage(location: string): string {
  const shown = location.replace(/[&<>"']/g, (character) => HTML_ESCAPES[character] ?? character);
  return `<a href="${shown}">Moved Permanently</a>.\n\n`;
}
