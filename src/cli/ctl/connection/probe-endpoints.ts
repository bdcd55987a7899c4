/** Finds out whether any endpoint leads to the cluster, before a command relies on them. */

import { setMaxListeners } from "node:events";
import { WrongClusterError } from "#etcd-api/client/check-cluster-id.ts";
import { GrpcChannel, type GrpcChannelOptions } from "#etcd-api/client/grpc-channel.ts";
import { clampTimerMs } from "#lib/time/timer-ms.ts";
import type { ClientTls } from "#net/pki/tls.ts";

/** The connection error of each endpoint. */
export type Failures = ReadonlyMap<string, Error>;

export interface ClusterOptions extends Pick<GrpcChannelOptions, "isSecure" | "verify"> {
  readonly endpoints: readonly string[];
  readonly tls: ClientTls;
}

/**
 * Connects to all endpoints. Returns undefined as soon as a member of the cluster responds, and otherwise the failures.
 */
export async function probeEndpoints(
  options: ClusterOptions,
  timeoutMs: number,
): Promise<Failures | undefined> {
  const closing = new AbortController();
  const settled = Promise.withResolvers<void>();
  const failures = new Map<string, Error>();
  const channels = options.endpoints.map((endpoint) => {
    const channel: GrpcChannel = new GrpcChannel(endpoint, options, closing.signal, () => {
      if (channel.failure !== undefined)
        failures.set(endpoint, new Error(channel.failure, { cause: channel.cause }));
      if (channel.isReady || failures.size === channels.length) settled.resolve();
    });
    return channel;
  });
  const timer = setTimeout(settled.resolve, channels.length === 0 ? 0 : clampTimerMs(timeoutMs));
  setMaxListeners(0, closing.signal);
  for (const channel of channels) channel.connect();
  await settled.promise;
  const isReachable = channels.some(({ isReady }) => isReady);
  clearTimeout(timer);
  for (const channel of channels) channel.disconnect();
  closing.abort();
  return isReachable ? undefined : failures;
}

export function describeFailures(failures: Failures): string {
  return [...failures]
    .map(([endpoint, { message }]) => `${endpoint}: ${message}`)
    .toSorted()
    .join("; ");
}

export function hasOtherCluster(failures: Failures): boolean {
  return failures.values().some(({ cause }) => cause instanceof WrongClusterError);
}
