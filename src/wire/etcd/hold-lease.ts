/** Grants a lease and renews it in the background. Source: etcd `client/v3/lease.go`. */
import { setTimeout as sleep } from "node:timers/promises";
import { clampTimerMs } from "#lib/timer-ms.ts";
import type { ClientMethod } from "../client/grpc-client-stream.ts";
import { Lease } from "../proto/gen/rpc.ts";
import { RpcError } from "../proto/rpc-error.ts";

/** An EtcdClient or a GrpcClient. */
interface Caller {
  call<Q, R>(method: ClientMethod<Q, R>, request: Q, options: { readonly timeoutMs: number }): Promise<R>;
}

export interface HeldLease {
  readonly id: bigint;
  /** Aborts when the lease may have expired, or was released. */
  readonly lost: AbortSignal;
  /** Revokes the lease, which deletes its keys. */
  readonly release: () => Promise<void>;
}

/** Each renewal has its own stream, so that a member that hangs delays only one of them. */
const RENEW = { ...Lease.LeaseKeepAlive, type: "unary", isRepeatable: true } as const;
const RENEWALS_PER_TTL = 3;
const RENEW_TIMEOUT_MS = 5000;
const RENEW_RETRY_MS = 500;
/** A lease that cannot be revoked within this time is left to expire. */
const REVOKE_TIMEOUT_MS = 2000;

/**
 * Grants a lease, and keeps renewing it until it is released or lost.
 * @param timeoutMs The limit for granting the lease.
 * @param wantedId The ID to request, or 0 to let the cluster choose.
 * @throws RpcError
 */
export async function holdLease(
  client: Caller,
  ttlSeconds: number,
  timeoutMs: number,
  wantedId = 0n,
): Promise<HeldLease> {
  const { id, ttl } = await client.call(Lease.LeaseGrant, { ttl: ttlSeconds, id: wantedId }, { timeoutMs });
  const ending = new AbortController();
  void renewUntilLost(client, id, ttl, ending.signal).finally(() => ending.abort());
  return {
    id,
    lost: ending.signal,
    release: async () => {
      ending.abort();
      await client.call(Lease.LeaseRevoke, { id }, { timeoutMs: REVOKE_TIMEOUT_MS }).catch(() => undefined);
    },
  };
}

async function renewUntilLost(
  client: Caller,
  id: bigint,
  ttlSeconds: number,
  signal: AbortSignal,
): Promise<void> {
  let expiresAt = performance.now() + ttlSeconds * 1000;
  const leftMs = (): number => expiresAt - performance.now();
  let hasFailed = false;
  for (let left = leftMs(); left > 0; left = leftMs()) {
    const waitMs = hasFailed ? Math.min(RENEW_RETRY_MS, left) : left / RENEWALS_PER_TTL;
    await sleep(clampTimerMs(waitMs), undefined, { signal }).catch(() => undefined);
    if (signal.aborted) return;
    const sentAt = performance.now();
    try {
      const { ttl } = await client.call(RENEW, { id }, { timeoutMs: Math.min(RENEW_TIMEOUT_MS, leftMs()) });
      expiresAt = sentAt + ttl * 1000;
      hasFailed = false;
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      hasFailed = true;
    }
  }
}
