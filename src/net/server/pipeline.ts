/**
 * Limits HTTP/1.1 pipelining (RFC 9112 §9.3.2). Like Go, we handle a connection's requests one at a time, so that a
 * read sees the write before it.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { getBudgetAccount } from "#lib/limits/memory-budget.ts";
import { getHeaderListBytes, ORDINARY_HEAD_BYTES } from "./header-size.ts";

/**
 * A connection with more pending requests than this is closed. Pausing it would come too late, because one chunk of
 * input can hold thousands of requests. Few clients pipeline at all.
 */
const PENDING_REQUESTS_MAX = 32;

const [NODE_MAJOR = 0, NODE_MINOR = 0, NODE_PATCH = 0] = process.versions.node.split(".").map(Number);
/** Node 26.15.1 stops parsing when the socket is destroyed, and 26.10 does not. The releases between count as earlier. */
const DESTROY_STOPS_PARSER = NODE_MAJOR > 26 || NODE_MINOR > 15 || (NODE_MINOR === 15 && NODE_PATCH >= 1);

class PendingRequests {
  count = 0;
  readonly onResponseClosed = (): void => {
    this.count -= 1;
  };
}

const pendingBySocket = new WeakMap<Socket, PendingRequests>();

/** Counts a request until its response ends. @returns false if it exceeds the limit. */
export function admitPipelined(socket: Socket, outgoing: ServerResponse): boolean {
  let requests = pendingBySocket.get(socket);
  if (requests === undefined) {
    requests = new PendingRequests();
    pendingBySocket.set(socket, requests);
  }
  if (requests.count === PENDING_REQUESTS_MAX) {
    if (!DESTROY_STOPS_PARSER) stopParser(socket);
    socket.destroy();
    return false;
  }
  requests.count += 1;
  outgoing.on("close", requests.onResponseClosed);
  return true;
}

/**
 * Node internal: makes the parser fail at the next request. An earlier Node would otherwise build thousands more from
 * the current chunk, outside any lane, and has no public way to stop that. Under such a Node,
 * `test/unit/discovery/http/floods.test.ts` fails if this stops working.
 */
function stopParser({ parser }: Socket & { readonly parser?: { onIncoming: () => number } | null }): void {
  if (parser) parser.onIncoming = () => -1;
}

/** Whether a request on this connection still waits for its response. */
export function hasPendingRequest(socket: Socket): boolean {
  return (pendingBySocket.get(socket)?.count ?? 0) > 0;
}

/** Calls `serve` after the earlier responses on the connection have ended, unless the client disconnects first. */
export function runInPipelineOrder(outgoing: ServerResponse, serve: () => void): void {
  // Node assigns the socket to one response at a time.
  if (outgoing.socket === null) outgoing.once("socket", serve);
  else serve();
}

/**
 * Charges a pipelined or large request to its connection until its response ends. The connection's own meter is not
 * enough, because it starts again at zero after each response, and a node accepts very large headers.
 */
export function chargeRequest(incoming: IncomingMessage, outgoing: ServerResponse): void {
  const { url = "", rawHeaders, socket } = incoming;
  const headBytes = url.length + getHeaderListBytes(rawHeaders);
  const isLarge = headBytes > ORDINARY_HEAD_BYTES;
  const account = getBudgetAccount(socket);
  if (account === undefined || (!isLarge && outgoing.socket !== null)) return;
  const meter = account.addMeter(() => headBytes + incoming.readableLength, false);
  account.countStream(1, isLarge);
  outgoing.once("close", () => {
    meter.close();
    account.countStream(-1, isLarge);
  });
}
