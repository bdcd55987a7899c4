/** Sends responses with the framing and the implicit headers of Go's server. */
import type { ServerResponse } from "node:http";
import type { Http2ServerResponse } from "node:http2";
import type { Writable } from "node:stream";
import { Http1Meter } from "#lib/limits/http1-meter.ts";
import type { TimeShare } from "#lib/limits/time-share.ts";
import { http } from "#lib/node-http.ts";
import type { ApiResponse, HeaderList, LongResponse, StreamResponse } from "./response.ts";

export type Outgoing = ServerResponse | Http2ServerResponse;

/** Avoids `instanceof`, which would make every member load node:http2. */
const isHttp2 = (outgoing: Outgoing): outgoing is Http2ServerResponse => "stream" in outgoing;

/** Go's server sets Content-Length if the body fits its buffer of this many bytes, and uses chunks otherwise. */
const KNOWN_LENGTH_MAX = 2048;

/** @param extra Headers that are added to every response. */
export function sendResponse(outgoing: Outgoing, response: ApiResponse, extra: HeaderList): void {
  const { status, headers, body } = response;
  const bytes = Buffer.byteLength(body);
  if (response.hasTrustedHeaders === true && bytes <= KNOWN_LENGTH_MAX && canBypassWriteHead(outgoing)) {
    sendWithRawHead(outgoing, response, bytes, extra);
    return;
  }
  const isHead = outgoing.req.method === "HEAD";
  const all = [...extra, ...headers];
  // Go omits the length for HEAD if the handler wrote nothing.
  if (status !== 204 && bytes <= KNOWN_LENGTH_MAX && !(isHead && bytes === 0)) {
    all.push("Content-Length", String(bytes));
  }
  writeHead(outgoing, status, all);
  if (bytes === 0 || isHead) outgoing.end();
  else outgoing.end(body);
}

/** Node's private field for the serialized response head. It is null until `writeHead` runs. */
interface WithHead extends ServerResponse {
  _header: string | null;
}

/** True for an HTTP/1.1 keep-alive response with a body, provided that this version of Node has `_header`. */
function canBypassWriteHead(outgoing: Outgoing): outgoing is WithHead {
  if (isHttp2(outgoing)) return false;
  const { method, httpVersionMinor } = outgoing.req;
  return (
    outgoing.shouldKeepAlive &&
    httpVersionMinor === 1 &&
    method !== "HEAD" &&
    "_header" in outgoing &&
    outgoing._header === null
  );
}

/**
 * Sends the same bytes as `writeHead` and `end`, but skips Node's validation of each header by setting the private
 * `_header`. This saves about 7 % of the CPU time of a v2 GET (43.5 instead of 46.9 µs with 100 connections on Node 26).
 * `test/node/api/http/send.test.ts` fails if Node changes the field.
 */
function sendWithRawHead(outgoing: WithHead, response: ApiResponse, bytes: number, extra: HeaderList): void {
  const { status, headers, body } = response;
  let head = `HTTP/1.1 ${status} ${http.STATUS_CODES[status]}\r\n${linesOf(extra)}`;
  for (let at = 0; at < headers.length; at += 2) head += `${headers[at]}: ${headers[at + 1]}\r\n`;
  head += `Content-Length: ${bytes}\r\nDate: ${httpDate()}\r\n\r\n`;
  outgoing.statusCode = status;
  outgoing._header = head;
  outgoing.end(body, bytes === body.length ? "latin1" : "utf8");
}

let linesFor: HeaderList = [];
let lines = "";

/** Caches the last result, because the CORS headers rarely differ between responses. */
function linesOf(headers: HeaderList): string {
  if (headers === linesFor) return lines;
  linesFor = headers;
  lines = "";
  for (let at = 0; at < headers.length; at += 2) lines += `${headers[at]}: ${headers[at + 1]}\r\n`;
  return lines;
}

let second = 0;
let date = "";

/** Returns the value of the `Date` header, which is formatted once per second. */
function httpDate(): string {
  const now = Date.now();
  if (now < second || now >= second + 1000) {
    second = now - (now % 1000);
    date = new Date(now).toUTCString();
  }
  return date;
}

/** Sends the pieces one by one, limited by the time share and by how fast the client reads. */
export function sendLong(
  outgoing: Outgoing,
  response: LongResponse,
  extra: HeaderList,
  share: TimeShare,
): void {
  writeHead(outgoing, response.status, [...extra, ...response.headers]);
  const body: Writable = outgoing;
  if (outgoing.req.method === "HEAD") {
    body.end();
    return;
  }
  chargeHeldBytes(outgoing, response);
  let isGone = false;
  body.once("close", () => {
    isGone = true;
  });
  const next = (): void => share.whenTime(step);
  const step = (): void => {
    if (isGone) return;
    const piece = response.pieces.next();
    if (piece.done === true) body.end();
    else if (body.write(piece.value)) next();
    else body.once("drain", next);
  };
  next();
}

/** Sends the headers immediately and then starts the stream. */
export function sendStream(outgoing: Outgoing, response: StreamResponse, extra: HeaderList): void {
  writeHead(outgoing, 200, [...extra, ...response.headers]);
  // HTTP/2 has already sent them.
  if (!isHttp2(outgoing)) outgoing.flushHeaders();
  const body: Writable = outgoing;
  chargeHeldBytes(outgoing, response);
  const stop = response.start({
    write: (text) => body.write(text),
    end: (text) => {
      body.end(text);
    },
    onDrained: (drained) => {
      body.on("drain", drained);
    },
  });
  whenClosed(outgoing, stop);
}

function chargeHeldBytes({ req }: Outgoing, { heldBytes }: LongResponse | StreamResponse): void {
  const meter = Http1Meter.of(req.socket);
  if (meter !== undefined) meter.heldBytes = heldBytes;
}

/** Calls back when the response is complete or the client is gone, immediately if that has already happened. */
export function whenClosed(outgoing: Outgoing, then: () => void): void {
  if (isHttp2(outgoing) ? outgoing.stream.destroyed : outgoing.destroyed) then();
  else outgoing.once("close", then);
}

/** Writes the status and headers like Go's server. */
export function writeHead(outgoing: Outgoing, status: number, headers: readonly string[]): void {
  if (isHttp2(outgoing)) {
    // HTTP/2 forbids the Connection header (RFC 9113 §8.2.2).
    const at = headers.indexOf("Connection");
    const allowed = at === -1 ? headers : headers.toSpliced(at, 2);
    outgoing.writeHead(status, allowed as unknown as string[]);
    return;
  }
  // Go sends `Connection: keep-alive` only to HTTP/1.0 clients.
  if (outgoing.shouldKeepAlive && outgoing.req.httpVersionMinor === 1) outgoing.removeHeader("Connection");
  outgoing.writeHead(status, headers as unknown as string[]);
}

/** Sends the response of Go's server to a request that it cannot parse. */
export function sendBadRequest(outgoing: Outgoing): void {
  if (isHttp2(outgoing)) {
    outgoing.writeHead(400);
    outgoing.end();
    return;
  }
  const body = "400 Bad Request";
  outgoing.sendDate = false;
  // Closing the connection marks the end of the body.
  outgoing.removeHeader("Transfer-Encoding");
  outgoing.writeHead(400, ["Content-Type", "text/plain; charset=utf-8", "Connection", "close"]);
  outgoing.end(body);
}
