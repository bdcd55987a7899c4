/**
 * An adaptive timeout for TLS handshakes with one server. The server gets twice as long as its last handshake lasted,
 * whether or not that one finished. With a fixed timeout, an overloaded server would spend all its time on handshakes
 * that the client then abandons. Pure.
 */

/** The upper bound, so that a connection is eventually replaced if its other end vanishes during the handshake. */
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
