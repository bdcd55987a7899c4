/** Node keeps an HTTP request in memory for as long as its response lasts, which is indefinitely for a watch. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { getBudgetAccount } from "#lib/limits/memory-budget.ts";
import { getHeaderListBytes, ORDINARY_HEAD_BYTES } from "../grpc/request-head.ts";

/** Drops the URL and the headers. Call it once a handler has read all that it needs for a long-lived response. */
export function forgetHead(incoming: IncomingMessage): void {
  const { headers, rawHeaders } = incoming;
  // Both are emptied instead of replaced, because other objects refer to them too.
  for (const name of Reflect.ownKeys(headers)) Reflect.deleteProperty(headers, name);
  rawHeaders.length = 0;
  incoming.url = "";
}

/** Like `forgetHead`, for a handler that does not read the body either. */
export function forgetRequest(incoming: IncomingMessage): void {
  forgetHead(incoming);
  incoming.resume();
}

/** Returns the size of a request's URL and headers, or 0 if they are small enough to be part of its fixed cost. */
export function measureLargeHead({ url = "", rawHeaders }: IncomingMessage): number {
  const bytes = url.length + getHeaderListBytes(rawHeaders);
  return bytes > ORDINARY_HEAD_BYTES ? bytes : 0;
}

/**
 * Charges a large or pipelined HTTP/1.1 request to its connection until its response ends. The connection's own meter
 * is not enough, because it starts again at zero after each response and each message of a stream. The charge also
 * outlasts `forgetHead`, which cannot reach the copies in Node's parser and in hono.
 */
export function chargeRequest(incoming: IncomingMessage, outgoing: ServerResponse): void {
  const headBytes = measureLargeHead(incoming);
  if (headBytes === 0 && outgoing.socket !== null) return;
  const account = getBudgetAccount(incoming.socket);
  if (account === undefined) return;
  const meter = account.addMeter(() => headBytes + incoming.readableLength, false);
  const queuedBytes = outgoing.socket === null ? account.charge.addPart("pipelinedRequest") : 0;
  outgoing.once("close", () => {
    meter.close();
    account.charge.add(-queuedBytes);
  });
}
