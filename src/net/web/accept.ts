/** Decides from the Accept header whether a client wants a page, its live updates or data. */
import { parseAccept } from "hono/utils/accept";

export type ResponseKind = "data" | "page" | "events";

const KINDS: ReadonlyMap<string, ResponseKind> = new Map([
  ["application/json", "data"],
  ["text/html", "page"],
  ["text/event-stream", "events"],
]);

/** Longer headers are ignored, because they are slow to parse. Browsers send a few hundred characters at most. */
const ACCEPT_LENGTH_MAX = 1000;

/**
 * Returns the kind of response that a client prefers. Clients that list none of these types, such as curl and etcd, get
 * data. So do libraries that list HTML but also accept anything, such as Java's. A browser's navigation can be told
 * apart from those because it also lists XHTML (Fetch Standard, "document `Accept` header value"). `Sec-Fetch-Mode`
 * cannot replace this test, because browsers omit it over plain HTTP.
 */
export function negotiateResponseKind(accept: string | undefined): ResponseKind {
  if (accept === undefined || accept === "*/*" || accept.length > ACCEPT_LENGTH_MAX) return "data";
  const ranges = parseAccept(accept).filter(({ q }) => q > 0);
  const isListed = (wanted: string): boolean => ranges.some(({ type }) => type === wanted);
  const isLibrary = isListed("*/*") && !isListed("application/xhtml+xml");
  const [first] = ranges
    .filter(({ type }) => KINDS.has(type) && !(isLibrary && type === "text/html"))
    .toSorted((a, b) => b.q - a.q);
  return KINDS.get(first?.type ?? "") ?? "data";
}
