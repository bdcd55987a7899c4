/**
 * Decides when to ping a silent client, and limits the client's own pings. Pure: the time is an argument, in
 * milliseconds. Source: grpc-go `internal/transport/http2_server.go` keepalive, handlePing; etcd `server/embed/etcd.go`
 * (`PermitWithoutStream` is false).
 */

/** The `--grpc-keepalive-*` flags. 0 selects grpc-go's default. */
export interface KeepaliveTimes {
  /** A client that keeps pinging more often than this is disconnected. */
  readonly minTimeMs: number;
  /** A client that has been silent this long is pinged. */
  readonly intervalMs: number;
  /** The connection is closed if the client stays silent this long after a ping. */
  readonly timeoutMs: number;
}

/** grpc-go's defaults. */
const DEFAULTS: KeepaliveTimes = { minTimeMs: 300_000, intervalMs: 7_200_000, timeoutMs: 20_000 };
/** The minimum time between pings while no call is in flight. */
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
      // etcd sets both or neither.
      ...(times.intervalMs > 0 && times.timeoutMs > 0
        ? { intervalMs: times.intervalMs, timeoutMs: times.timeoutMs }
        : { intervalMs: DEFAULTS.intervalMs, timeoutMs: DEFAULTS.timeoutMs }),
    };
    this.#readAt = now;
  }

  /** Notes any input from the client. */
  recordInput(now: number): void {
    this.#readAt = now;
    this.#pingedAt = undefined;
  }

  /** Returns the action that is due. It must be called periodically. */
  getDueAction(now: number): "nothing" | "ping" | "close" {
    const { intervalMs, timeoutMs } = this.#times;
    if (this.#pingedAt !== undefined) {
      return now - this.#pingedAt >= timeoutMs ? "close" : "nothing";
    }
    if (now - this.#readAt < intervalMs) return "nothing";
    this.#pingedAt = now;
    return "ping";
  }

  /**
   * Records a ping from the client.
   * @param hasSentSincePing Whether the server has sent headers or data since the client's last ping. If so, the ping
   * is always allowed, because clients use such pings to estimate bandwidth.
   * @returns false if the client has pinged too often.
   */
  recordClientPing(now: number, hasCalls: boolean, hasSentSincePing: boolean): boolean {
    const before = this.#clientPingAt;
    this.#clientPingAt = now;
    if (hasSentSincePing) this.#strikes = 0;
    else if (now - before < (hasCalls ? this.#times.minTimeMs : IDLE_PING_MS)) this.#strikes++;
    return this.#strikes <= STRIKES_MAX;
  }
}
