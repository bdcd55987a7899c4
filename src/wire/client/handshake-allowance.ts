/**
 * The time that one server gets for a TLS handshake: twice as long as its last one lasted, finished or not. With a fixed
 * limit, an overloaded server would spend its time on handshakes that the client abandons. Pure.
 */

/** A connection whose other end has vanished during the handshake is replaced after this time. */
const ALLOWANCE_MS_MAX = 16_000;

export class HandshakeAllowance {
  #ms = 0;

  /** Returns a time limit that covers a handshake: `limitMs`, or more if the server is slow. */
  extend(limitMs: number): number {
    return Math.max(limitMs, this.#ms);
  }

  record(lastedMs: number): void {
    this.#ms = Math.min(2 * Math.ceil(lastedMs), ALLOWANCE_MS_MAX);
  }
}
