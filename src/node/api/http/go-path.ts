/**
 * Request targets as Go's server and its `ServeMux` read them: paths are decoded, and one that is not clean is
 * answered with the way to the clean one. Pure. Source: Go `net/http/server.go` cleanPath, Redirect; `net/url/url.go`.
 */
import { cleanPath } from "../../state/v2store/path.ts";
import { unescapePercent } from "./go-query.ts";

export interface Target {
  /** Decoded. */
  readonly path: string;
  /** As it was sent, without `?`. */
  readonly query: string;
  /** Of the form `http://HOST/…`, which counts more than the header; undefined: it had none. */
  readonly host: string | undefined;
}

const ABSOLUTE = /^[a-z][a-z0-9+.-]*:\/\/([^/?]*)/i;

/** @returns undefined for what is no target: a broken escape, or neither a path nor a URL. */
export function parseTarget(given: string): Target | undefined {
  const host = given.startsWith("/") ? undefined : ABSOLUTE.exec(given);
  const text = host === undefined || host === null ? given : given.slice(host[0].length);
  const end = text.indexOf("?");
  const path = unescapePercent(end === -1 ? text : text.slice(0, end));
  if (typeof path !== "string" || host === null) return undefined;
  return { path, query: end === -1 ? "" : text.slice(end + 1), host: host?.[1] };
}

/** As `ServeMux` wants a path: clean, but for a slash at the end. */
export function muxPath(path: string): string {
  const clean = cleanPath(path);
  return path.endsWith("/") && clean !== "/" ? `${clean}/` : clean;
}

/** What `Location` says of a decoded path. */
export function locationOf(path: string, query: string): string {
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
export function movedPage(location: string): string {
  const shown = location.replace(/[&<>"']/g, (character) => HTML_ESCAPES[character] ?? character);
  return `<a href="${shown}">Moved Permanently</a>.\n\n`;
}
