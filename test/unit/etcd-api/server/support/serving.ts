/** A gRPC server on a port of its own, for one test. */

import type { RequestListener } from "node:http";
import { type AddressInfo, createServer } from "node:net";
import { onTestFinished } from "vitest";
import { createFallback } from "#etcd-api/server/bridge.ts";
import { GrpcServer, type GrpcServerOptions } from "#etcd-api/server/server.ts";
import type { MemoryBudget } from "#lib/limits/memory-budget.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { createEchoMethods } from "./echo.ts";

export const RECEIVE_BYTES_MAX = 2_097_152;

export interface Serving {
  readonly server: GrpcServer;
  readonly port: number;
  /** `127.0.0.1:PORT`. */
  readonly address: string;
}

export async function serve(
  options: Partial<Omit<GrpcServerOptions, "fallback">> & { readonly fallback?: RequestListener } = {},
  budget?: MemoryBudget,
): Promise<Serving> {
  const server = new GrpcServer({
    methods: createEchoMethods(),
    limits: { receiveBytesMax: RECEIVE_BYTES_MAX, concurrentStreamsMax: 2 ** 32 - 1 },
    keepalive: { minTimeMs: 5000, intervalMs: 0, timeoutMs: 0 },
    logger: silentLogger,
    ...options,
    fallback: createFallback(options.fallback ?? ((_incoming, outgoing) => outgoing.writeHead(404).end())),
  });
  const listener = createServer({ noDelay: true, allowHalfOpen: true }, (socket) => {
    budget?.open(socket);
    server.serve(socket);
  });
  await new Promise<void>((resolve) => {
    listener.listen(0, "127.0.0.1", resolve);
  });
  onTestFinished(async () => {
    listener.close();
    await server.close(0).catch(() => undefined);
  });
  const { port } = listener.address() as AddressInfo;
  return { server, port, address: `127.0.0.1:${port}` };
}
