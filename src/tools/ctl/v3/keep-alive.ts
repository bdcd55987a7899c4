/** Renews a lease for as long as somebody wants it. Source: etcd `client/v3/lease.go`. */
import { setTimeout as pause } from "node:timers/promises";
import type { LeaseKeepAliveResponse } from "../../../wire/proto/gen/rpc.ts";
import { type Client, isLost } from "./client.ts";
import * as rpc from "./rpc.ts";
import { FOREVER } from "./session.ts";

const RETRY_MS = 500;

/**
 * One answer for each renewal; ends when the lease is gone.
 * @param ended Nobody wants it any more. @throws RpcError where nobody may renew it.
 */
export async function* keepAlive(
  client: Client,
  id: bigint,
  ended: AbortSignal = new AbortController().signal,
): AsyncGenerator<LeaseKeepAliveResponse, void, void> {
  /** Of the lease, as far as is known here. */
  let endsAt = Number.POSITIVE_INFINITY;
  while (Date.now() < endsAt && !ended.aborted) {
    const stream = await client.talk(rpc.leaseKeepAlive);
    stream.cancelBy(ended);
    try {
      stream.write({ id });
      for await (const response of stream) {
        if (response.ttl <= 0) return;
        endsAt = Date.now() + response.ttl * 1000;
        yield response;
        await pause((response.ttl * 1000) / 3, undefined, { signal: ended });
        stream.write({ id });
      }
    } catch (error) {
      if (ended.aborted) return;
      if (!isLost(error)) throw error;
    } finally {
      stream.cancel();
    }
    await pause(RETRY_MS);
  }
}

export interface HeldLease {
  readonly id: bigint;
  /** Resolves when it is gone, or was given back. */
  readonly lost: Promise<void>;
  /** Gives it back, and its keys with it. */
  readonly release: () => Promise<void>;
}

/** A lease that is renewed in the background. @param ttl Seconds. */
export async function holdLease(client: Client, ttl: number): Promise<HeldLease> {
  const { id } = await client.call(rpc.leaseGrant, { ttl, id: 0n }, FOREVER);
  const ending = new AbortController();
  const renewals = keepAlive(client, id, ending.signal);
  const lost = (async (): Promise<void> => {
    for await (const _renewed of renewals);
  })();
  // Whoever waits for it is told; nobody may.
  lost.catch(() => undefined);
  return {
    id,
    lost,
    release: async () => {
      // What waits for the next renewal would keep the process from ending.
      ending.abort();
      await client.call(rpc.leaseRevoke, { id }, { timeoutMs: RELEASE_MS }).catch(() => undefined);
    },
  };
}

/** Then it goes by itself. */
const RELEASE_MS = 2000;
