/** Sends responses with the framing and the implicit headers of Go's server. */
import type { ServerResponse } from "node:http";
import type { Http2ServerResponse } from "node:http2";
import type { Writable } from "node:stream";
import { Http1Meter } from "#lib/limits/http1-meter.ts";
import { Reservation, TINY_BYTES } from "#lib/limits/reservation.ts";
import { laneOf } from "#lib/limits/scheduler.ts";
import { type Account, accountOf } from "#lib/limits/slow-client-budget.ts";
import type { Incoming } from "./request.ts";
import {
  type ApiResponse,
  type HeaderList,
  type LongResponse,
  plainError,
  type StreamResponse,
} from "./response.ts";

export type Outgoing = ServerResponse | Http2ServerResponse;

/** Avoids `instanceof`, which would make every member load node:http2. */
const isHttp2 = (outgoing: Outgoing): outgoing is Http2ServerResponse => "stream" in outgoing;

/** Go's server sets Content-Length if the body fits its buffer of this many bytes, and uses chunks otherwise. */
const KNOWN_LENGTH_MAX = 2048;

/** @param extra Headers that are added to every response. */
export function sendResponse(outgoing: Outgoing, response: ApiResponse, extra: HeaderList): void {
  const { status, headers, body } = response;
  const bytes = Buffer.byteLength(body);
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

/** Sends the pieces one by one, in the client's lane and as fast as it reads. */
export function sendLong(outgoing: Outgoing, response: LongResponse, extra: HeaderList): void {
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
  const next = (): void => laneOf(outgoing.req).later(step);
  const step = (): void => {
    if (isGone) return;
    const piece = response.pieces.next();
    if (piece.done === true) body.end();
    else if (piece.value === "" || body.write(piece.value)) next();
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

/**
 * Runs `work` when the client has room for a response of `bytes`, which stay reserved until the response ends.
 * A client that has too many waiting requests gets 429 instead.
 */
export function whenRoom(outgoing: Outgoing, bytes: number, extra: HeaderList, work: () => void): void {
  const account = bytes < TINY_BYTES ? undefined : accountOfRequest(outgoing.req);
  if (account === undefined) {
    work();
    return;
  }
  const reservation = new Reservation(account);
  const attempt = (): void => {
    if (reservation.take(bytes)) work();
    else if (reservation.mayWait) reservation.wait(bytes, 0, attempt);
    else sendResponse(outgoing, plainError(429, "Too Many Requests", ["Retry-After", "1"]), extra);
  };
  attempt();
  whenClosed(outgoing, () => reservation.release());
}

export function accountOfRequest(incoming: Incoming): Account | undefined {
  return "stream" in incoming ? accountOf(incoming.stream) : Http1Meter.of(incoming.socket)?.account;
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
