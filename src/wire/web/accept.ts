/** Decides from the Accept header whether a client wants a page, its live updates or data. */
import { parseAccept } from "hono/utils/accept";

export type Wanted = "data" | "page" | "events";

const KINDS: ReadonlyMap<string, Wanted> = new Map([
  ["application/json", "data"],
  ["text/html", "page"],
  ["text/event-stream", "events"],
]);

/** Longer headers are ignored, because they are slow to parse. Browsers send a few hundred characters at most. */
const ACCEPT_LENGTH_MAX = 1000;

/** Clients that name none of these types, such as curl and etcd, get data. */
export function wantedBy(accept: string | undefined): Wanted {
  if (accept === undefined || accept === "*/*" || accept.length > ACCEPT_LENGTH_MAX) return "data";
  const [first] = parseAccept(accept)
    .filter(({ type, q }) => KINDS.has(type) && q > 0)
    .toSorted((a, b) => b.q - a.q);
  return KINDS.get(first?.type ?? "") ?? "data";
}
