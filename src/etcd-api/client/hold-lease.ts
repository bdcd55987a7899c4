/** Grants a lease and renews it in the background. Source: etcd `client/v3/lease.go`. */

import { setTimeout as sleep } from "node:timers/promises";
import type { DescMessage, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { clampTimerMs } from "#lib/time/timer-ms.ts";
import { toNumber } from "../proto/codec.ts";
import { Lease } from "../proto/gen/rpc_pb.ts";
import { RpcError } from "../proto/rpc-error.ts";
import type { RpcMethod } from "../proto/rpc-method.ts";

/** An EtcdClient or a GrpcClient. */
interface Caller {
  call<I extends DescMessage, O extends DescMessage>(
    method: RpcMethod<I, O>,
    request: MessageInitShape<I>,
    options: { readonly timeoutMs: number },
  ): Promise<MessageShape<O>>;
}

export interface HeldLease {
  readonly id: bigint;
  /** Aborts when the lease may have expired, or was released. */
  readonly lost: AbortSignal;
  /** Revokes the lease, which deletes its keys. */
  readonly release: () => Promise<void>;
}

/** Each renewal has its own stream, so that a member that hangs delays only one of them. */
const RENEW = { ...Lease.method.leaseKeepAlive, methodKind: "unary" } as const;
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
  const request = { TTL: BigInt(ttlSeconds), ID: wantedId };
  const { ID: id, TTL } = await client.call(Lease.method.leaseGrant, request, { timeoutMs });
  const ending = new AbortController();
  void renewUntilLost(client, id, toNumber(TTL), ending.signal).finally(() => ending.abort());
  return {
    id,
    lost: ending.signal,
    release: async () => {
      ending.abort();
      await client
        .call(Lease.method.leaseRevoke, { ID: id }, { timeoutMs: REVOKE_TIMEOUT_MS })
        .catch(() => undefined);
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
      const { TTL } = await client.call(
        RENEW,
        { ID: id },
        { timeoutMs: Math.min(RENEW_TIMEOUT_MS, leftMs()) },
      );
      expiresAt = sentAt + toNumber(TTL) * 1000;
      hasFailed = false;
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      hasFailed = true;
    }
  }
}
