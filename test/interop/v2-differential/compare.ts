/** Holds the answers of two servers to one request against each other. */

import { maskJsonSyntaxErrors } from "../../node/api/support/json-errors.ts";
import { type Ask, type Identity, masked } from "./ask.ts";
import { type Answer, headerOf } from "./raw-http.ts";

/** One thing that is not equal. */
export interface Difference {
  /** `status`, `header NAME`, `body`, `expiration` … */
  readonly field: string;
  readonly expected: string;
  readonly actual: string;
}

/** Clocks are the same, but the requests do not leave at the same instant. */
const TIME_TOLERANCE_SECONDS = 3;

const EXPIRATION = /"expiration":"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d{0,8}[1-9])?Z)"/g;
const TTL = /"ttl":(\d+)/g;

/** How far the raft indexes of the two are apart, until entries are made that no request made. */
export class RaftIndexes {
  #apart: number | undefined;
  isComparable = true;

  /** @returns A number that is equal for both where they went on by the same number of entries. */
  relative(expected: number, actual: number): readonly [number, number] {
    this.#apart ??= actual - expected;
    return this.isComparable ? [expected, actual - this.#apart] : [0, 0];
  }
}

export function compareAnswers(
  ask: Ask,
  [expected, actual]: readonly [Answer, Answer],
  [left, right]: readonly [Identity, Identity],
  raftIndexes: RaftIndexes,
): Difference[] {
  const found: Difference[] = [];
  const compare = (field: string, one: string, other: string): void => {
    if (one !== other) found.push({ field, expected: one, actual: other });
  };
  compare("status", `${expected.status} ${expected.reason}`, `${actual.status} ${actual.reason}`);
  const [plain, otherPlain] = [plainBody(ask, expected, left), plainBody(ask, actual, right)];
  compare("body", plain.text, otherPlain.text);
  for (const [at, time] of plain.times.entries()) {
    const apart = Math.abs(time - (otherPlain.times[at] ?? Number.NaN));
    if (!(apart <= TIME_TOLERANCE_SECONDS)) compare("time", String(time), String(otherPlain.times[at]));
  }
  const [headers, otherHeaders] = [headersOf(expected, left), headersOf(actual, right)];
  const raft = raftIndexes.relative(
    Number(headerOf(expected.headers, "x-raft-index") ?? 0),
    Number(headerOf(actual.headers, "x-raft-index") ?? 0),
  );
  if (headers.has("x-raft-index") && otherHeaders.has("x-raft-index"))
    compare("raft index", String(raft[0]), String(raft[1]));
  for (const name of new Set([...headers.keys(), ...otherHeaders.keys()])) {
    const values = [headers.get(name), otherHeaders.get(name)] as const;
    const isSameLength = raftIndexes.isComparable && expected.body.equals(actual.body);
    if (!isSameLength && isNearBuffer(expected.body) && FRAMING.has(name)) continue;
    if (isOwn(name, isSameLength) && values.every((value) => value !== undefined)) continue;
    compare(`header ${name}`, values[0] ?? "absent", values[1] ?? "absent");
  }
  for (const answer of [expected, actual]) {
    const length = headerOf(answer.headers, "content-length");
    if (ask.method !== "HEAD" && length !== undefined && Number(length) !== answer.body.length)
      compare("length of the body", length, String(answer.body.length));
  }
  return found;
}

/**
 * True for a header whose value is a server's own: it must be there, no more.
 * @param isSameLength False where the bodies hold times, whose last digits may be zeros, which are not written; that of a
 * HEAD may always.
 */
function isOwn(name: string, isSameLength: boolean): boolean {
  return name === "date" || name === "x-raft-index" || (name === "content-length" && !isSameLength);
}

/** Headers that say where a body ends. */
const FRAMING: ReadonlySet<string> = new Set(["content-length", "transfer-encoding"]);
/** Go counts the bytes of an answer that fits into so many, and sends a longer one in chunks. */
const BUFFER_BYTES = 2048;
/** As far as times in a body may change its length. */
const LENGTH_TOLERANCE_BYTES = 100;

const isNearBuffer = ({ length }: Buffer): boolean =>
  Math.abs(length - BUFFER_BYTES) < LENGTH_TOLERANCE_BYTES;

function headersOf(answer: Answer, identity: Identity): Map<string, string> {
  const headers = new Map<string, string>();
  for (const [name, value] of answer.headers) {
    const key = name.toLowerCase();
    const said = masked(value, identity);
    headers.set(key, headers.has(key) ? `${headers.get(key)} | ${said}` : said);
  }
  return headers;
}

interface Plain {
  readonly text: string;
  /** Expirations and times to live, in seconds. */
  readonly times: readonly number[];
}

/** What two servers must have in common of a body. */
function plainBody(ask: Ask, answer: Answer, identity: Identity): Plain {
  const text = masked(maskJsonSyntaxErrors(answer.body.toString("utf8")), identity);
  const path = ask.target.replace(/\?.*$/s, "");
  if (path === "/metrics") return { text: metricFamilies(text), times: [] };
  if (path === "/v2/stats/self") return { text: withoutFigures(text), times: [] };
  if (path === "/v2/stats/store") return { text: text.replace(/"watchers":\d+/, '"watchers":N'), times: [] };
  const times: number[] = [];
  const timeless = text
    .replaceAll(EXPIRATION, (_, moment: string) => {
      times.push(Date.parse(moment) / 1000);
      return '"expiration":"TIME"';
    })
    .replaceAll(TTL, (_, ttl: string) => {
      times.push(Number(ttl));
      return '"ttl":0';
    });
  // Two orders of nodes have their times in two orders, too: only their number is compared then.
  const isOrdered =
    /[?&]sorted=(?:1|t|T|true|TRUE|True)(?:&|$)/.test(ask.target) || !text.includes('"nodes"');
  return isOrdered ? { text: timeless, times } : { text: inOrder(timeless), times: times.map(() => 0) };
}

interface Listing {
  readonly key?: string;
  nodes?: Listing[];
}

/** The same JSON, with the nodes of each directory by key: unless asked to sort, etcd lists them in any order. */
function inOrder(text: string): string {
  try {
    // Escapes stay as they were written.
    const event = JSON.parse(
      text.replaceAll(/\\(.)/g, (pair, what: string) => (what === "u" ? "\\\\u" : pair)),
    ) as {
      node?: Listing;
    };
    if (event.node !== undefined) sort(event.node);
    return `${JSON.stringify(event)}${text.endsWith("\n") ? "\n" : ""}`;
  } catch {
    return text;
  }
}

function sort(node: Listing): void {
  node.nodes?.sort((a, b) => ((a.key ?? "") < (b.key ?? "") ? -1 : 1));
  for (const child of node.nodes ?? []) sort(child);
}

/** Of the metrics that are about the v2 API, their names and types. */
function metricFamilies(text: string): string {
  return text
    .split("\n")
    .filter((line) => /^# TYPE etcd_(?:debugging_store|http|server_health)_/.test(line))
    .toSorted()
    .join("\n");
}

function withoutFigures(text: string): string {
  return text
    .replace(/"(?:send|recv)(?:Pkg|Bandwidth)Rate":[\d.e+-]+,?/g, "")
    .replaceAll(/"(startTime|uptime)":"[^"]+"/g, '"$1":"T"')
    .replaceAll(/"(\w+RequestCnt)":\d+/g, '"$1":N');
}
