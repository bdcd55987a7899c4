/** Compares the responses of two servers to one request. */

import { maskJsonSyntaxErrors } from "#test/unit/node/api/support/json-errors.ts";
import { findHeader, type RawResponse } from "./raw-http.ts";
import { type Identity, maskIdentity, type RawRequest } from "./raw-request.ts";

export interface Difference {
  /** `status`, `header NAME`, `body`, `expiration` … */
  readonly field: string;
  readonly expected: string;
  readonly actual: string;
}

/** Both servers use the same clock, but their requests are not sent at the same instant. */
const TIME_TOLERANCE_SECONDS = 3;
/** A TTL this short may have run out on one server only. */
const SHORT_TTL_SECONDS = 1;

/** A TTL of 0 is omitted, and a server that is late reports a negative TTL. */
const EXPIRATION =
  /"expiration":"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d{0,8}[1-9])?Z)"(?:,"ttl":(-?[1-9]\d*))?/g;

/** Tracks the offset between the servers' Raft indexes, which is constant while only requests create entries. */
export class RaftIndexes {
  #apart: number | undefined;
  isComparable = true;

  /**
   * Compares a pair of indexes with the first pair. Returns two numbers that are equal if both servers advanced by the
   * same number of entries.
   */
  relative(expected: number, actual: number): readonly [number, number] {
    this.#apart ??= actual - expected;
    return this.isComparable ? [expected, actual - this.#apart] : [0, 0];
  }
}

/**
 * Lists the differences between two responses to a request.
 * @param slowestSeconds The longest round trip so far. It can delay both a key's write and its read.
 */
export function compareResponses(
  request: RawRequest,
  [expected, actual]: readonly [RawResponse, RawResponse],
  [left, right]: readonly [Identity, Identity],
  raftIndexes: RaftIndexes,
  slowestSeconds: number,
): Difference[] {
  const tolerance = Math.max(TIME_TOLERANCE_SECONDS, 2 * slowestSeconds + 1);
  const found: Difference[] = [];
  const compare = (field: string, one: string, other: string): void => {
    if (one !== other) found.push({ field, expected: one, actual: other });
  };
  compare("status", `${expected.status} ${expected.reason}`, `${actual.status} ${actual.reason}`);
  const plain = normalizeBody(request, expected, left);
  const otherPlain = normalizeBody(request, actual, right);
  compare("body", plain.text, otherPlain.text);
  for (const [at, time] of plain.times.entries()) {
    const apart = Math.abs(time - (otherPlain.times[at] ?? Number.NaN));
    if (!(apart <= tolerance)) compare("time", String(time), String(otherPlain.times[at]));
  }
  const headers = normalizeHeaders(expected, left);
  const otherHeaders = normalizeHeaders(actual, right);
  const raft = raftIndexes.relative(
    Number(findHeader(expected.headers, "x-raft-index") ?? 0),
    Number(findHeader(actual.headers, "x-raft-index") ?? 0),
  );
  if (headers.has("x-raft-index") && otherHeaders.has("x-raft-index"))
    compare("raft index", String(raft[0]), String(raft[1]));
  for (const name of new Set([...headers.keys(), ...otherHeaders.keys()])) {
    const values = [headers.get(name), otherHeaders.get(name)] as const;
    const isSameLength = raftIndexes.isComparable && expected.body.equals(actual.body);
    if (!isSameLength && isNearBuffer(expected.body) && FRAMING.has(name)) continue;
    const mayDiffer =
      isServerSpecific(name, isSameLength) || (name === "x-etcd-index" && request.racesExpiry === true);
    if (mayDiffer && values.every((value) => value !== undefined)) continue;
    compare(`header ${name}`, values[0] ?? "absent", values[1] ?? "absent");
  }
  for (const response of [expected, actual]) {
    const length = findHeader(response.headers, "content-length");
    if (request.method !== "HEAD" && length !== undefined && Number(length) !== response.body.length)
      compare("length of the body", length, String(response.body.length));
  }
  return found;
}

/**
 * Whether a header's value is server-specific, so that only its presence is compared.
 * @param isSameLength False if the bodies may contain times, whose trailing zeros are omitted. That includes any HEAD.
 */
function isServerSpecific(name: string, isSameLength: boolean): boolean {
  return name === "date" || name === "x-raft-index" || (name === "content-length" && !isSameLength);
}

/** Headers that say where a body ends. */
const FRAMING: ReadonlySet<string> = new Set(["content-length", "transfer-encoding"]);
/** Go sends a Content-Length for a response up to this size, and chunks for a longer one. */
const BUFFER_BYTES = 2048;
/** Times in a body can change its length by up to this much. */
const LENGTH_TOLERANCE_BYTES = 100;

const isNearBuffer = ({ length }: Buffer): boolean =>
  Math.abs(length - BUFFER_BYTES) < LENGTH_TOLERANCE_BYTES;

function normalizeHeaders(response: RawResponse, identity: Identity): Map<string, string> {
  const headers = new Map<string, string>();
  for (const [name, value] of response.headers) {
    const key = name.toLowerCase();
    const maskedValue = maskIdentity(value, identity);
    headers.set(key, headers.has(key) ? `${headers.get(key)} | ${maskedValue}` : maskedValue);
  }
  return headers;
}

interface NormalizedBody {
  readonly text: string;
  /** Expirations and times to live, in seconds. */
  readonly times: readonly number[];
}

/** Reduces a body to the parts that must match. */
function normalizeBody(request: RawRequest, response: RawResponse, identity: Identity): NormalizedBody {
  const text = maskIdentity(maskJsonSyntaxErrors(response.body.toString("utf8")), identity);
  const path = request.target.replace(/\?.*$/s, "");
  if (path === "/metrics") return { text: listMetricFamilies(text), times: [] };
  if (path === "/v2/stats/self") return { text: withoutFigures(text), times: [] };
  if (path === "/v2/stats/store") return { text: text.replace(/"watchers":\d+/, '"watchers":N'), times: [] };
  const times: number[] = [];
  const timeless = text.replaceAll(EXPIRATION, (_, moment: string, ttl: string | undefined) => {
    const seconds = Number(ttl ?? 0);
    times.push(Date.parse(moment) / 1000, seconds);
    // A long TTL must be present even in an unordered listing, whose times are not compared.
    return seconds > SHORT_TTL_SECONDS ? '"expiration":"TIME","ttl":0' : '"expiration":"TIME"';
  });
  // If the nodes are unordered then so are their times, and only the number of times is compared.
  const isOrdered =
    /[?&]sorted=(?:1|t|T|true|TRUE|True)(?:&|$)/.test(request.target) || !text.includes('"nodes"');
  return isOrdered ? { text: timeless, times } : { text: sortListing(timeless), times: times.map(() => 0) };
}

interface Listing {
  readonly key?: string;
  nodes?: Listing[];
}

/** Sorts each directory's nodes by key. etcd lists them in arbitrary order unless sorting was requested. */
function sortListing(text: string): string {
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

/** Returns the names and types of the v2 API's metrics. */
function listMetricFamilies(text: string): string {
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
