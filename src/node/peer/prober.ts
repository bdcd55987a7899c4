/**
 * Measures a peer's round-trip time and clock drift, only for logs and metrics (etcd `rafthttp/probing_status.go`,
 * `github.com/xiang90/probing`).
 */

import { formatId } from "#etcd-api/proto/member-id.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { describeNetworkFailure } from "#net/client/describe-network-failure.ts";
import { PeerUnreachableError, requestMember } from "#net/client/http-client.ts";
import { type PeerLink } from "./peer-link.ts";

const INTERVAL_MS = 4_000;
/** The minimum time between two warnings of one kind about a peer. */
const LOG_INTERVAL_MS = 30_000;
const DRIFT_WARNING_MS = 1_000;
/** Weight of the past in the smoothed round-trip time, as in TCP. */
const SMOOTHING = 0.875;
const RESPONSE_BYTES_MAX = 4_096;

export class Prober {
  readonly #link: PeerLink;
  readonly #timer: NodeJS.Timeout;
  readonly #abort = new AbortController();
  #isProbing = false;
  #smoothedMs: number | undefined = undefined;
  #loggedAt = { unhealthy: Number.NEGATIVE_INFINITY, drift: Number.NEGATIVE_INFINITY };

  constructor(link: PeerLink) {
    this.#link = link;
    this.#timer = setInterval(() => void this.#probe(), INTERVAL_MS);
    this.#timer.unref();
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#abort.abort();
  }

  async #probe(): Promise<void> {
    if (this.#isProbing) return;
    this.#isProbing = true;
    try {
      const startedAt = performance.now();
      const remoteMs = await this.#fetchTime();
      this.#record(performance.now() - startedAt, remoteMs);
    } catch (error) {
      const text = describeNetworkFailure(error);
      const reason = error instanceof PeerUnreachableError ? error.reason : undefined;
      if (this.#abort.signal.aborted) return;
      this.#warn("unhealthy", MSG.peerUnhealthy, { error: text, reason });
    } finally {
      this.#isProbing = false;
    }
  }

  #record(roundTripMs: number, remoteMs: number): void {
    const before = this.#smoothedMs ?? roundTripMs;
    this.#smoothedMs = SMOOTHING * before + (1 - SMOOTHING) * roundTripMs;
    this.#link.counters.roundTripSeconds.observe(roundTripMs / 1_000);
    const driftMs = Date.now() - roundTripMs / 2 - remoteMs;
    // The peer may have read its clock at any point of the round trip.
    if (Math.abs(driftMs) > DRIFT_WARNING_MS + roundTripMs / 2) {
      this.#warn("drift", "prober found high clock drift", { "clock-drift": `${Math.round(driftMs)}ms` });
    }
  }

  /** Fetches the peer's time, in milliseconds since 1970. */
  async #fetchTime(): Promise<number> {
    const target = this.#link.picker.pick();
    const request = { method: "GET", path: "/raft/probing", responseBytesMax: RESPONSE_BYTES_MAX } as const;
    const options = {
      ...this.#link.context.getDialOptions(target),
      pool: this.#link.context.pool,
      timeoutMs: INTERVAL_MS,
      signal: this.#abort.signal,
    };
    const { body } = await requestMember(target.text, request, options);
    const { Now } = JSON.parse(body) as { readonly Now?: unknown };
    const remoteMs = typeof Now === "string" ? Date.parse(Now) : Number.NaN;
    if (Number.isNaN(remoteMs)) throw new Error("the response has no timestamp");
    return remoteMs;
  }

  #warn(kind: "unhealthy" | "drift", msg: string, fields: Readonly<Record<string, unknown>>): void {
    const now = performance.now();
    if (now - this.#loggedAt[kind] < LOG_INTERVAL_MS) return;
    this.#loggedAt[kind] = now;
    this.#link.context.logger.warn(
      {
        "round-tripper-name": "ROUND_TRIPPER_RAFT_MESSAGE",
        "remote-peer-id": formatId(this.#link.id),
        rtt: this.#smoothedMs === undefined ? "unknown" : `${this.#smoothedMs.toFixed(3)}ms`,
        ...fields,
      },
      msg,
    );
  }
}
