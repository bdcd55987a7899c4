/** Keeps a lease alive. Source: etcd `client/v3/lease.go`. */

import { setTimeout as sleep } from "node:timers/promises";
import { canReopen, type GrpcClient } from "#wire/client/grpc-client.ts";
import { Lease, type LeaseKeepAliveResponse } from "#wire/proto/gen/rpc.ts";

const RETRY_MS = 500;

/**
 * Yields a response for each renewal until the lease is gone.
 * @throws RpcError if the member rejects the renewal.
 */
export async function* keepAlive(
  client: GrpcClient,
  id: bigint,
): AsyncGenerator<LeaseKeepAliveResponse, void, void> {
  let expiresAt = Number.POSITIVE_INFINITY;
  while (Date.now() < expiresAt) {
    try {
      const stream = await client.stream(Lease.LeaseKeepAlive);
      stream.write({ id });
      for await (const response of stream) {
        if (response.ttl <= 0) return;
        expiresAt = Date.now() + response.ttl * 1000;
        yield response;
        await sleep((response.ttl * 1000) / 3);
        stream.write({ id });
      }
    } catch (error) {
      if (!canReopen(error)) throw error;
    }
    await sleep(RETRY_MS);
  }
}
