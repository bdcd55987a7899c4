/**
 * Protects a server from bodies that come in thousands of chunks. Node's parser calls into
 * JavaScript for each fragment and cannot be interrupted, so such bodies would block the event loop for seconds.
 */
import type { Socket } from "node:net";
import type { Readable } from "node:stream";
import { TokenBucket } from "#lib/limits/token-bucket.ts";

/** This many fragments of each body are not counted. */
const FREE_FRAGMENTS = 8;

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
 * Node internals: `push` and `_dump`. No public event reports the fragments of an unread body.
 * Measured on Node 26: a body of 350,000 one-byte chunks costs 28 ms of CPU instead of 547.
 * `test/unit/discovery/http/floods.test.ts` fails if they change.
 */
export function limitFragments(body: Readable, socket: Socket, limit: FragmentLimit): void {
  const push = body.push.bind(body);
  let fragments = 0;
  let isCut = false;
  Object.assign(body, {
    push(chunk: Buffer | null): boolean {
      if (!isCut && chunk !== null && chunk.length >= limit.freeBytes) return push(chunk);
      if (isCut) return true;
      isCut = ++fragments > FREE_FRAGMENTS && !countFragment(socket, limit);
      if (!isCut) return push(chunk);
      socket.destroy();
      return true;
    },
    // node:http discards an unread body with this method. Its own version bypasses `push`.
    _dump: () => body.removeAllListeners("data").resume(),
  });
}

function countFragment(socket: Socket, { burst, perSecond }: FragmentLimit): boolean {
  const now = performance.now();
  const bucket = buckets.get(socket) ?? new TokenBucket(burst, perSecond, now);
  buckets.set(socket, bucket);
  return bucket.take(now);
}
