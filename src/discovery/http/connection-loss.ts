/** Aborts responses and detects lost ones, for both HTTP/1.1 connections and HTTP/2 streams. */
import { constants, Http2ServerResponse } from "node:http2";
import type { NodeBindings } from "./context.ts";

/** Aborts the response so that the client cannot mistake it for a complete one. */
export function abortResponse({ outgoing }: Pick<NodeBindings, "outgoing">): void {
  if (outgoing instanceof Http2ServerResponse) outgoing.stream.close(constants.NGHTTP2_CANCEL);
  else outgoing.destroy();
}

/** Closes the connection after the response, leaving the request unread. An HTTP/2 stream ends anyway. */
export function closeAfterResponse(connection: NodeBindings | undefined): void {
  if (connection === undefined || connection.outgoing instanceof Http2ServerResponse) return;
  connection.outgoing.shouldKeepAlive = false;
}

/** Calls `lost` if the connection is already broken or breaks before the response is sent. */
export function onResponseLost(connection: NodeBindings, lost: () => void): void {
  if (isBroken(connection)) {
    lost();
    return;
  }
  const { outgoing } = connection;
  outgoing.once("close", () => {
    if (!isDelivered(outgoing)) lost();
  });
}

function isBroken({ incoming, outgoing }: NodeBindings): boolean {
  if (outgoing instanceof Http2ServerResponse) return outgoing.stream.closed || outgoing.stream.destroyed;
  return outgoing.closed || incoming.socket.destroyed || incoming.socket.readableEnded;
}

/** A response counts as delivered once the kernel has accepted it, unless the client reset its HTTP/2 stream. */
function isDelivered(outgoing: NodeBindings["outgoing"]): boolean {
  if (!(outgoing instanceof Http2ServerResponse)) return outgoing.writableFinished;
  return outgoing.writableFinished && outgoing.stream.rstCode === constants.NGHTTP2_NO_ERROR;
}
