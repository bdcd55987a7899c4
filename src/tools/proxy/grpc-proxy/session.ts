/**
 * A lease that is renewed for as long as it is wanted, for keys that are to end with this process. Source: etcd
 * `client/v3/concurrency/session.go`, `client/v3/lease.go`.
 */
import { setTimeout as pause } from "node:timers/promises";
import * as rpc from "../../../wire/proto/gen/rpc.ts";
import { RpcError } from "../../../wire/proto/rpc-error.ts";
import { ownCall, type Upstream } from "./upstream.ts";

type Cluster = Pick<Upstream, "unary" | "stream">;

const CALL_MS = 5000;
/** Whoever stops waits for no longer. */
const REVOKE_MS = 2000;
/** Of its time to live, a lease is renewed as often. */
const RENEWALS = 3;
/** After a renewal that failed. */
const RETRY_MS = 500;

export class Session {
  readonly lease: bigint;
  /** Resolves when the lease is lost, or given up. */
  readonly over: Promise<void>;
  readonly #upstream: Cluster;
  readonly #ending = new AbortController();
  /** The lease lives until then at the least, on the clock of `performance.now()`. */
  #deadline: number;

  private constructor(upstream: Cluster, lease: bigint, deadline: number) {
    this.#upstream = upstream;
    this.lease = lease;
    this.#deadline = deadline;
    this.over = this.#keepAlive();
  }

  /** @throws RpcError */
  static async open(upstream: Cluster, ttlSeconds: number): Promise<Session> {
    const askedAt = performance.now();
    const request = rpc.encodeLeaseGrantRequest(rpc.newLeaseGrantRequest({ ttl: ttlSeconds }));
    const { id, ttl } = rpc.decodeLeaseGrantResponse(
      await upstream.unary("/etcdserverpb.Lease/LeaseGrant", request, ownCall(CALL_MS), false),
    );
    return new Session(upstream, id, askedAt + ttl * 1000);
  }

  /** False from when the lease may have ended. */
  get isAlive(): boolean {
    return !this.#ending.signal.aborted && performance.now() < this.#deadline;
  }

  /** Renews it no more: it ends by itself. */
  abandon(): void {
    this.#ending.abort();
  }

  /** Ends the lease, and all keys with it. If that fails it ends by itself. */
  async revoke(): Promise<void> {
    this.abandon();
    const request = rpc.encodeLeaseRevokeRequest(rpc.newLeaseRevokeRequest({ id: this.lease }));
    try {
      await this.#upstream.unary("/etcdserverpb.Lease/LeaseRevoke", request, ownCall(REVOKE_MS), false);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
    }
  }

  async #keepAlive(): Promise<void> {
    const { signal } = this.#ending;
    for (let waitMs = this.#renewalMs(); this.isAlive; ) {
      await pause(waitMs, undefined, { signal }).catch(() => undefined);
      if (signal.aborted) return;
      const askedAt = performance.now();
      const ttlSeconds = await this.#renew();
      if (ttlSeconds !== undefined) this.#deadline = askedAt + ttlSeconds * 1000;
      waitMs = ttlSeconds === undefined ? RETRY_MS : this.#renewalMs();
    }
    this.abandon();
  }

  #renewalMs(): number {
    return Math.max(0, this.#deadline - performance.now()) / RENEWALS;
  }

  /** @returns the seconds that it lives on; 0: there is no such lease; undefined: nobody answered. */
  #renew(): Promise<number | undefined> {
    return new Promise((resolve) => {
      const stream = this.#upstream.stream("/etcdserverpb.Lease/LeaseKeepAlive", ownCall(CALL_MS));
      stream.on("data", (message: Uint8Array) => {
        resolve(Math.max(0, rpc.decodeLeaseKeepAliveResponse(message).ttl));
        stream.end();
      });
      stream.on("error", () => resolve(undefined));
      stream.on("end", () => resolve(undefined));
      stream.write(rpc.encodeLeaseKeepAliveRequest(rpc.newLeaseKeepAliveRequest({ id: this.lease })));
    });
  }
}
