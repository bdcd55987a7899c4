/** Keeps a lease alive. Source: etcd `client/v3/lease.go`. */

import { setTimeout as sleep } from "node:timers/promises";
import { canReopen, type GrpcClient } from "../../../wire/net/grpc-client.ts";
import { Lease, type LeaseKeepAliveResponse } from "../../../wire/proto/gen/rpc.ts";
import { NO_TIMEOUT } from "./session.ts";

const RETRY_MS = 500;

/**
 * Yields a response for each renewal until the lease is gone or `ended` aborts.
 * @throws RpcError if the member rejects the renewal.
 */
export async function* keepAlive(
  client: GrpcClient,
  id: bigint,
  ended: AbortSignal = new AbortController().signal,
): AsyncGenerator<LeaseKeepAliveResponse, void, void> {
  let expiresAt = Number.POSITIVE_INFINITY;
  while (Date.now() < expiresAt && !ended.aborted) {
    try {
      const stream = await client.stream(Lease.LeaseKeepAlive, { signal: ended });
      stream.write({ id });
      for await (const response of stream) {
        if (response.ttl <= 0) return;
        expiresAt = Date.now() + response.ttl * 1000;
        yield response;
        await sleep((response.ttl * 1000) / 3, undefined, { signal: ended });
        stream.write({ id });
      }
    } catch (error) {
      if (ended.aborted) return;
      if (!canReopen(error)) throw error;
    }
    await sleep(RETRY_MS);
  }
}

export interface HeldLease {
  readonly id: bigint;
  /** Resolves when the lease has expired or was released. */
  readonly lost: Promise<void>;
  /** Revokes the lease, which deletes its keys. */
  readonly release: () => Promise<void>;
}

/** Grants a lease and renews it in the background. @param ttl Seconds. */
export async function holdLease(client: GrpcClient, ttl: number): Promise<HeldLease> {
  const { id } = await client.call(Lease.LeaseGrant, { ttl, id: 0n }, NO_TIMEOUT);
  const ending = new AbortController();
  const renewals = keepAlive(client, id, ending.signal);
  const lost = (async (): Promise<void> => {
    for await (const _renewed of renewals);
  })();
  // The caller may never await this promise.
  lost.catch(() => undefined);
  return {
    id,
    lost,
    release: async () => {
      // The timer of the next renewal would keep the process running.
      ending.abort();
      await client.call(Lease.LeaseRevoke, { id }, { timeoutMs: RELEASE_MS }).catch(() => undefined);
    },
  };
}

/** A lease that cannot be revoked within this time is left to expire. */
const RELEASE_MS = 2000;
