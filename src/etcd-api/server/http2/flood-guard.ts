/**
 * Limits frames that cost the server more than the client: rapid reset (CVE-2023-44487), MadeYouReset (CVE-2025-8671),
 * and SETTINGS, PING, empty DATA and priority floods (CVE-2019-9511 to 9518). Pure: the time is an argument.
 */

import { TokenBucket } from "#lib/limits/token-bucket.ts";
import { ConnectionError, Http2ErrorCode } from "./http2.ts";

/** The limit on streams that a client resets or makes the server reset. */
const RESETS = { burst: 10_000, perSecond: 1000 } as const;
/** The limit on frames that do not advance any request. */
const IDLE_FRAMES = { burst: 10_000, perSecond: 1000 } as const;
/** The connection stops reading while more than this many bytes of acknowledgements and resets are unsent. */
const CONTROL_BYTES_MAX = 65_536;

/** `countReset` and `countIdleFrame` throw ConnectionError when their limit is exceeded. */
export class FloodGuard {
  readonly #resets: TokenBucket;
  readonly #idleFrames: TokenBucket;
  #controlBytes = 0;

  constructor(now: number) {
    this.#resets = new TokenBucket(RESETS.burst, RESETS.perSecond, now);
    this.#idleFrames = new TokenBucket(IDLE_FRAMES.burst, IDLE_FRAMES.perSecond, now);
  }

  /** Counts a reset that the client sent or caused. */
  countReset(now: number, cost = 1): void {
    if (!this.#resets.take(now, cost)) throw enhanceYourCalm("too many streams were reset");
  }

  /**
   * Counts a frame that does not advance any request.
   * @param cost The cost relative to the cheapest frame.
   */
  countIdleFrame(now: number, cost = 1): void {
    if (!this.#idleFrames.take(now, cost)) throw enhanceYourCalm("too many frames without a request");
  }

  /** Counts control frames written in reply to the client. */
  countControlBytes(bytes: number): void {
    this.#controlBytes += bytes;
  }

  /** Notes that all output has been sent. */
  markDrained(): void {
    this.#controlBytes = 0;
  }

  /** Whether the client has left too many control frames unread. */
  get isBacklogged(): boolean {
    return this.#controlBytes > CONTROL_BYTES_MAX;
  }
}

function enhanceYourCalm(message: string): ConnectionError {
  return new ConnectionError(Http2ErrorCode.enhanceYourCalm, message);
}
