/**
 * Protects a server from bodies that come in thousands of fragments. Each fragment takes far more memory than its bytes,
 * until a handler reads it. Node 26.15 joins the chunks of one read, so there a fragment takes a packet of its own.
 * Node 26.10 calls into JavaScript for each chunk and cannot be interrupted, so such a body also blocks its event loop.
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { Http1Meter } from "#lib/limits/http1-meter.ts";
import type { Meter } from "#lib/limits/memory-budget.ts";
import { TokenBucket } from "#lib/limits/token-bucket.ts";

/** This many fragments of each body are not counted. */
const FREE_FRAGMENTS = 8;
/** The memory of an unread fragment besides its content, which we measured as 420 bytes. */
const FRAGMENT_BYTES = 512;
/** The memory budget is updated each time that this many more fragments are unread. */
const CHARGED_FRAGMENTS = 32;

/** The rate limit on the remaining fragments. A connection that exceeds it is closed. */
export interface FragmentLimit {
  readonly burst: number;
  readonly perSecond: number;
  /** Fragments of at least this size are not counted. */
  readonly freeBytes: number;
}

/** The limit for the discovery service, where no body is large or endless. */
export const SMALL_BODIES: FragmentLimit = {
  burst: 1000,
  perSecond: 100,
  freeBytes: Number.POSITIVE_INFINITY,
};
/** The limit for nodes, where a body may be an endless stream of short JSON messages. */
export const STREAMED_BODIES: FragmentLimit = { burst: 2000, perSecond: 1000, freeBytes: 32 };

const buckets = new WeakMap<Socket, TokenBucket>();

/**
 * Counts the fragments that the parser pushes into `body`, whether or not a handler reads them.
 *
 * Node internal: the parser delivers each fragment through the request's `push`. No public event reports the fragments
 * of an unread body. `test/unit/discovery/http/floods.test.ts` fails if that changes.
 */
export function limitFragments(body: IncomingMessage, outgoing: ServerResponse, limit: FragmentLimit): void {
  const { socket } = body;
  const push = createChargedPush(body, outgoing);
  let fragments = 0;
  let isCut = false;
  body.push = (chunk: Buffer | null): boolean => {
    if (!isCut && chunk !== null && chunk.length >= limit.freeBytes) return push(chunk);
    if (isCut) return true;
    isCut = ++fragments > FREE_FRAGMENTS && !countFragment(socket, limit);
    if (!isCut) return push(chunk);
    socket.destroy();
    return true;
  };
  // When the response ends, Node discards the rest of a body that nobody reads, and we could not count its fragments.
  // So we discard it first, by reading it.
  outgoing.prependOnceListener("finish", () => {
    if (!body.complete && body.readableFlowing !== true) body.removeAllListeners("data").resume();
  });
}

/** Returns the body's `push`, which now also charges the unread fragments to the connection until the response ends. */
function createChargedPush(
  body: IncomingMessage,
  outgoing: ServerResponse,
): (chunk: Buffer | null) => boolean {
  const push = body.push.bind(body);
  const account = Http1Meter.find(body.socket)?.account;
  if (account === undefined) return push;
  let unread = 0;
  let meter: Meter | undefined;
  const openMeter = (): Meter => {
    outgoing.once("close", () => meter?.close());
    return account.addMeter(() => Math.min(unread, body.readableLength) * FRAGMENT_BYTES, false);
  };
  return (chunk) => {
    unread = body.readableLength === 0 ? 1 : unread + 1;
    if (unread % CHARGED_FRAGMENTS === 0 && !outgoing.destroyed) {
      meter ??= openMeter();
      meter.update();
    }
    return push(chunk);
  };
}

function countFragment(socket: Socket, { burst, perSecond }: FragmentLimit): boolean {
  const now = performance.now();
  const bucket = buckets.get(socket) ?? new TokenBucket(burst, perSecond, now);
  buckets.set(socket, bucket);
  return bucket.take(now);
}
