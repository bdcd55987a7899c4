/** Starts the handler of an HTTP request when it is its client's turn, whatever the route. */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Http2ServerRequest, Http2ServerResponse } from "node:http2";
import { assignLane, getAddressLane, getLane } from "#lib/limits/scheduler.ts";

/** Returns the address of the client behind a trusted proxy, or undefined for a direct request. */
export type ForwardedFor = (incoming: IncomingMessage | Http2ServerRequest) => string | undefined;

/**
 * Runs `handle` in the client's lane, or responds with status 429 if too much of the client's work is already waiting.
 */
export function runInLane(
  incoming: IncomingMessage | Http2ServerRequest,
  outgoing: ServerResponse | Http2ServerResponse,
  forwardedFor: ForwardedFor | undefined,
  handle: () => void,
): void {
  const address = forwardedFor?.(incoming);
  if (address !== undefined) assignLane(incoming, getAddressLane(address));
  const lane = getLane(incoming);
  const seconds = lane.checkBacklog();
  if (seconds > 0) {
    outgoing.statusCode = 429;
    outgoing.setHeader("Content-Type", "text/plain; charset=utf-8");
    outgoing.setHeader("Retry-After", seconds);
    outgoing.end(`too many requests from this address are waiting; try again in ${seconds} s\n`);
    return;
  }
  const connection = "stream" in incoming ? incoming.stream : incoming.socket;
  let state: "waiting" | "paused" | "started" = "waiting";
  lane.run(() => {
    if (state === "paused") connection.resume();
    state = "started";
    if (!connection.destroyed) handle();
  });
  if (state !== "waiting" || "stream" in incoming || "upgrade" in incoming.headers) return;
  // Pause the socket while the request waits, because Node would drop the response if it saw the client half-close.
  // This has to wait for the next tick, because Node's parser undoes an earlier pause.
  process.nextTick(() => {
    if (state === "started") return;
    state = "paused";
    connection.pause();
  });
}
