/**
 * Lets a request reach its route only once its whole body has arrived and it has a slot. Decoding can make an input many
 * times larger, and a client that holds back its last bytes could otherwise have thousands decoded at the same moment.
 * See "Slots" in docs/internals/fairness.md.
 */
import { Readable } from "node:stream";
import { BodyBuffer } from "#lib/bytes/body-buffer.ts";
import type { SlotRequest } from "#lib/limits/fair-slots.ts";
import { Http1Meter } from "#lib/limits/http1-meter.ts";
import { getLane, ownLane } from "#lib/limits/scheduler.ts";
import { getHeaderListBytes } from "#net/server/header-size.ts";
import { BODY_BYTES_MAX, SMALL_REQUEST_BYTES_MAX } from "../config/limits.ts";
import { getNodeBindings, type HttpContext, type HttpMiddleware, type HttpServices } from "./context.ts";
import { V2Rejection } from "./responses.ts";

const CUT_SHORT = new V2Rejection("unavailable", "the request ended before it was complete");
/** Closing the connection spares us the rest of the body. */
const TOO_LARGE = new V2Rejection("bodyTooLarge", `the body is longer than ${BODY_BYTES_MAX} bytes`, {
  Connection: "close",
});

const decoder = new TextDecoder();
/** The key is the request and not the context, because the console is an app with a context of its own. */
const bodies = new WeakMap<Request, string>();

/** Returns the body, which is empty for GET and HEAD. `c.req.text()` does not work, because `admit` has read it. */
export function getBodyText(c: HttpContext): string {
  return bodies.get(c.req.raw) ?? "";
}

/** Holds a slot until the handler returns. A long poll or a live page returns as soon as its response has begun. */
export function admit({ slots }: HttpServices): HttpMiddleware {
  return async (c, next) => {
    const body = isRead(c) ? undefined : await collectBody(c);
    const headBytes = c.req.url.length + getHeaderListBytes(getNodeBindings(c)?.incoming.rawHeaders ?? []);
    const slot = slots.claim(headBytes + (body?.length ?? 0), c.get("credentials").from, toSlotRequest(c));
    // Without a body to wait for, the request is still in the turn that the listener has given it.
    const isAdmitted = body === undefined ? slot.tryTake() : slot.takeTurn();
    if (!isAdmitted) await slot.nextTurn();
    try {
      c.set("slot", slot);
      if (body !== undefined) bodies.set(c.req.raw, decoder.decode(body.take()));
      await next();
    } finally {
      bodies.delete(c.req.raw);
      slot.release();
    }
  };
}

/** Frees the slot early, for pages that wait for shared work. They need their own limit, and must keep no decoded input. */
export const releaseSlot: HttpMiddleware = (c, next) => {
  c.get("slot").release();
  return next();
};

/** Sets `findToken`, so that routes need not know about turns. */
export function provideFindToken({ discovery }: HttpServices): HttpMiddleware {
  return (c, next) => {
    c.set("findToken", async (token) => {
      // Only a read renders the token. Any other request has to keep its slot, because its body is decoded.
      const found = await (isRead(c)
        ? discovery.tokens.findInTurn(token, c.get("slot"))
        : discovery.tokens.find(token));
      c.set("readIndex", found.index);
      return found;
    });
    return next();
  };
}

function isRead({ req: { method } }: HttpContext): boolean {
  return method === "GET" || method === "HEAD";
}

function toSlotRequest(c: HttpContext): SlotRequest {
  const incoming = getNodeBindings(c)?.incoming;
  return {
    lane: incoming === undefined ? ownLane : getLane(incoming),
    onCancel(listener) {
      const { signal } = c.req.raw;
      if (signal.aborted) listener(CUT_SHORT);
      else signal.addEventListener("abort", () => listener(CUT_SHORT));
    },
  };
}

/**
 * Collects the body as raw bytes, which are charged to the connection.
 * @throws V2Rejection bodyTooLarge, or unavailable if the client disconnects.
 */
function collectBody(c: HttpContext): Promise<BodyBuffer> {
  if (Number(c.req.header("content-length")) > BODY_BYTES_MAX) throw TOO_LARGE;
  const incoming = getNodeBindings(c)?.incoming;
  const account = incoming && Http1Meter.find(incoming.socket)?.account;
  // A web stream is slow to build, so it only serves callers without a socket.
  const stream = incoming instanceof Readable ? incoming : Readable.from(c.req.raw.body ?? []);
  const body = new BodyBuffer();
  return new Promise((resolve, reject) => {
    stream.on("data", (chunk: Uint8Array) => {
      if (body.length + chunk.length > BODY_BYTES_MAX) reject(TOO_LARGE);
      else body.push(chunk);
      // Many large bodies can arrive between two of the budget's sweeps.
      if (body.length > SMALL_REQUEST_BYTES_MAX) account?.measure();
    });
    stream.on("end", () => resolve(body));
    stream.on("error", () => reject(CUT_SHORT));
  });
}
