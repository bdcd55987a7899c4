/** Sends responses with the framing and the implicit headers of Go's server. */

import type { IncomingMessage, ServerResponse } from "node:http";
import type { Registry } from "@prometheus-io/client";
import { Http1Meter } from "#lib/limits/http1-meter.ts";
import type { BudgetAccount } from "#lib/limits/memory-budget.ts";
import { Reservation, TINY_BYTES } from "#lib/limits/reservation.ts";
import { getLane, type Lane } from "#lib/limits/scheduler.ts";
import { renderMetrics } from "#lib/metrics.ts";
import { forgetRequest } from "#net/server/held-request.ts";
import { cleanMuxPath, type RequestTarget } from "./go-path.ts";
import {
  type ApiResponse,
  type HeaderList,
  type LongResponse,
  plainError,
  redirect,
  type StreamResponse,
} from "./response.ts";

/** Go's server sets Content-Length if the body fits its buffer of this many bytes, and uses chunks otherwise. */
const KNOWN_LENGTH_MAX = 2048;

/** @param extra Headers that are added to every response. */
export function sendResponse(outgoing: ServerResponse, response: ApiResponse, extra: HeaderList): void {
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
export function sendLong(outgoing: ServerResponse, response: LongResponse, extra: HeaderList): void {
  writeHead(outgoing, response.status, [...extra, ...response.headers]);
  if (outgoing.req.method === "HEAD") {
    outgoing.end();
    return;
  }
  chargeHeldBytes(outgoing, response);
  const next = (): void => getLane(outgoing.req).runLater(step);
  const step = (): void => {
    if (outgoing.destroyed) return;
    const piece = response.pieces.next();
    if (piece.done === true) outgoing.end();
    else if (piece.value === "" || outgoing.write(piece.value)) next();
    else outgoing.once("drain", next);
  };
  next();
}

/** Sends the headers immediately and then starts the stream. */
export function sendStream(outgoing: ServerResponse, response: StreamResponse, extra: HeaderList): void {
  writeHead(outgoing, 200, [...extra, ...response.headers]);
  outgoing.flushHeaders();
  forgetRequest(outgoing.req);
  chargeHeldBytes(outgoing, response);
  const stop = response.start({
    write: (text) => outgoing.write(text),
    end: (text) => void outgoing.end(text),
    onDrained: (drained) => void outgoing.on("drain", drained),
  });
  onResponseClosed(outgoing, stop);
}

/**
 * Runs `work` when the client has room for a response of `bytes`, which stay reserved until the response ends.
 * A client that has too many waiting requests gets 429 instead.
 */
export function runWhenClientHasRoom(
  outgoing: ServerResponse,
  bytes: number,
  extra: HeaderList,
  work: () => void,
): void {
  const account = bytes < TINY_BYTES ? undefined : findRequestAccount(outgoing.req);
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
  onResponseClosed(outgoing, () => reservation.release());
}

/**
 * Returns the client's account in the memory budget, or undefined if the budget does not cover this connection.
 */
export function findRequestAccount({ socket }: IncomingMessage): BudgetAccount | undefined {
  return Http1Meter.find(socket)?.account;
}

function chargeHeldBytes({ req }: ServerResponse, { heldBytes }: LongResponse | StreamResponse): void {
  const meter = Http1Meter.find(req.socket);
  if (meter !== undefined) meter.heldBytes = heldBytes;
}

/** Calls back when the response is complete or the client is gone, immediately if that has already happened. */
export function onResponseClosed(outgoing: ServerResponse, then: () => void): void {
  if (outgoing.destroyed) then();
  else outgoing.once("close", then);
}

/** Writes the status and headers like Go's server. */
export function writeHead(outgoing: ServerResponse, status: number, headers: readonly string[]): void {
  // Go sends `Connection: keep-alive` only to HTTP/1.0 clients.
  if (outgoing.shouldKeepAlive && outgoing.req.httpVersionMinor === 1) outgoing.removeHeader("Connection");
  outgoing.writeHead(status, headers as unknown as string[]);
}

/** Sends the response of Go's server to a request that it cannot parse. */
export function sendBadRequest(outgoing: ServerResponse): void {
  const body = "400 Bad Request";
  outgoing.sendDate = false;
  // Closing the connection marks the end of the body.
  outgoing.removeHeader("Transfer-Encoding");
  outgoing.writeHead(400, ["Content-Type", "text/plain; charset=utf-8", "Connection", "close"]);
  outgoing.end(body);
}

/**
 * Redirects to the cleaned path if it differs from the requested path, as Go's `ServeMux` does.
 * @returns Whether a redirect was sent.
 */
export function redirectIfUnclean(
  outgoing: ServerResponse,
  { path, query }: RequestTarget,
  extra: HeaderList,
): boolean {
  const clean = cleanMuxPath(path);
  if (clean !== path) sendResponse(outgoing, redirect(outgoing.req.method ?? "", clean, query), extra);
  return clean !== path;
}

/** The page at `/metrics`, for any method. @param lane The scraper's lane. */
export async function buildMetricsResponse(registry: Registry, lane?: Lane): Promise<ApiResponse> {
  const body = await renderMetrics(registry);
  lane?.noteSharedWork();
  return { status: 200, headers: ["Content-Type", registry.contentType], body };
}
