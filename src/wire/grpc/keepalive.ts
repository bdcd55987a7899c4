/**
 * Pings: ours, that find out whether a silent client is still there, and the client's, which may not come too often. Pure:
 * the time is an argument, in milliseconds. Source: grpc-go `internal/transport/http2_server.go` keepalive, handlePing;
 * etcd `server/embed/etcd.go` (`PermitWithoutStream` is false).
 */

/** `--grpc-keepalive-*`; 0: grpc-go's default. */
export interface KeepaliveTimes {
  /** A client that pings more often than this is sent away. */
  readonly minTimeMs: number;
  /** A connection on which nothing came for this is pinged. */
  readonly intervalMs: number;
  /** If nothing comes within this after a ping, the connection is closed. */
  readonly timeoutMs: number;
}

/** What grpc-go takes where nothing is said. */
const DEFAULTS: KeepaliveTimes = { minTimeMs: 300_000, intervalMs: 7_200_000, timeoutMs: 20_000 };
/** Pings without a call in flight may come this often. */
const IDLE_PING_MS = 7_200_000;
const STRIKES_MAX = 2;

export class Keepalive {
  readonly #times: KeepaliveTimes;
  #readAt: number;
  #pingedAt: number | undefined;
  #clientPingAt = Number.NEGATIVE_INFINITY;
  #strikes = 0;

  constructor(times: KeepaliveTimes, now: number) {
    this.#times = {
      minTimeMs: times.minTimeMs || DEFAULTS.minTimeMs,
      // etcd sets both or none.
      ...(times.intervalMs > 0 && times.timeoutMs > 0
        ? { intervalMs: times.intervalMs, timeoutMs: times.timeoutMs }
        : { intervalMs: DEFAULTS.intervalMs, timeoutMs: DEFAULTS.timeoutMs }),
    };
    this.#readAt = now;
  }

  /** Something came from the client. */
  heard(now: number): void {
    this.#readAt = now;
    this.#pingedAt = undefined;
  }

  /** To be asked now and then. */
  due(now: number): "nothing" | "ping" | "close" {
    const { intervalMs, timeoutMs } = this.#times;
    if (this.#pingedAt !== undefined) {
      return now - this.#pingedAt >= timeoutMs ? "close" : "nothing";
    }
    if (now - this.#readAt < intervalMs) return "nothing";
    this.#pingedAt = now;
    return "ping";
  }

  /**
   * The client has pinged.
   * @param isForgiven Headers or data were sent since its last ping: it may look whether there will be more, and clients
   * measure the connection by such pings.
   * @returns false: once too often.
   */
  clientPinged(now: number, hasCalls: boolean, isForgiven: boolean): boolean {
    const before = this.#clientPingAt;
    this.#clientPingAt = now;
    if (isForgiven) this.#strikes = 0;
    else if (now - before < (hasCalls ? this.#times.minTimeMs : IDLE_PING_MS)) this.#strikes++;
    return this.#strikes <= STRIKES_MAX;
  }
}
