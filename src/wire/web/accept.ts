/** Who asks: a browser that wants a page, a page that wants to stay up to date, or anything else, which wants data. */
import { parseAccept } from "hono/utils/accept";

export type Wanted = "data" | "page" | "events";

const KINDS: ReadonlyMap<string, Wanted> = new Map([
  ["application/json", "data"],
  ["text/html", "page"],
  ["text/event-stream", "events"],
]);

/** Characters; browsers send some hundred. Thousands of types would take longer to read than all else of a request. */
const ACCEPT_LENGTH_MAX = 1000;

/** @param accept The header. Who names no type of ours, as curl and etcd do not, is given data. */
export function wantedBy(accept: string | undefined): Wanted {
  if (accept === undefined || accept === "*/*" || accept.length > ACCEPT_LENGTH_MAX) return "data";
  const [first] = parseAccept(accept)
    .filter(({ type, q }) => KINDS.has(type) && q > 0)
    .toSorted((a, b) => b.q - a.q);
  return KINDS.get(first?.type ?? "") ?? "data";
}
