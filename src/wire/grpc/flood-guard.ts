/**
 * What a client may do that costs it less than us. Pure: the time is an argument. Such floods have names: rapid reset
 * (CVE-2023-44487), MadeYouReset (CVE-2025-8671), SETTINGS, PING, empty DATA and priority floods (CVE-2019-9511 to 9518).
 */

import { ConnectionError, ErrorCode } from "./http2.ts";
import { TokenBucket } from "./token-bucket.ts";

/** Streams that a client ends before they are answered, or makes us end: at once, and a second. */
const RESETS = { burst: 10_000, perSecond: 1000 } as const;
/** Frames that ask for nothing, likewise. */
const IDLE_FRAMES = { burst: 10_000, perSecond: 1000 } as const;
/** Acknowledgements and resets in a socket that is not read, from which on nothing more is read from it. */
const CONTROL_BYTES_MAX = 65_536;

/** Each throws ConnectionError when it is too much. */
export class FloodGuard {
  readonly #resets: TokenBucket;
  readonly #idleFrames: TokenBucket;
  #controlBytes = 0;

  constructor(now: number) {
    this.#resets = new TokenBucket(RESETS.burst, RESETS.perSecond, now);
    this.#idleFrames = new TokenBucket(IDLE_FRAMES.burst, IDLE_FRAMES.perSecond, now);
  }

  /** A stream was reset, by the client or for what it did. */
  reset(now: number, cost = 1): void {
    if (!this.#resets.take(now, cost)) throw calm("too many streams were reset");
  }

  /** @param cost In frames of the cheapest kind. */
  idleFrame(now: number, cost = 1): void {
    if (!this.#idleFrames.take(now, cost)) throw calm("too many frames that ask for nothing");
  }

  /** Control frames were written that the client has made us write. */
  answered(bytes: number): void {
    this.#controlBytes += bytes;
  }

  /** All that was written has left. */
  isRead(): void {
    this.#controlBytes = 0;
  }

  /** The client does not read what it makes us say. */
  get isUnread(): boolean {
    return this.#controlBytes > CONTROL_BYTES_MAX;
  }
}

function calm(message: string): ConnectionError {
  return new ConnectionError(ErrorCode.enhanceYourCalm, message);
}
