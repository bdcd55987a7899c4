/** The v3 API over a cluster of one member, in memory, on a real port. */

import { type AddressInfo, createServer } from "node:net";
import { Registry } from "@prometheus-io/client";
import { createFallback } from "#etcd-api/server/bridge.ts";
import { GrpcServer } from "#etcd-api/server/server.ts";
import { createLogger } from "#lib/log/logger.ts";
import { createV3Api, type V3Api } from "#node/api/v3/api.ts";
import { GRPC_OVERHEAD_BYTES, type V3ApiOptions } from "#node/api/v3/context.ts";
import { TestNode } from "./node.ts";

export interface Served {
  readonly node: TestNode;
  readonly api: V3Api;
  readonly registry: Registry;
  /** `127.0.0.1:PORT` */
  readonly address: string;
  readonly logged: readonly string[];
  close(): Promise<void>;
}

const MAX_REQUEST_BYTES = 1_572_864;

export async function serveV3(
  options: Partial<Omit<V3ApiOptions, "node" | "tokens" | "registry" | "logger">> = {},
  node: TestNode = new TestNode(),
  port = 0,
): Promise<Served> {
  const registry = new Registry();
  const logged: string[] = [];
  const logger = createLogger("debug", (line) => logged.push(line));
  const api = createV3Api({
    clientCertAuth: false,
    bcryptCost: 4,
    maxTxnOps: 128,
    maxRequestBytes: MAX_REQUEST_BYTES,
    watchProgressMs: 600_000,
    quotaBytes: Number.POSITIVE_INFINITY,
    stopGrpcOnDefrag: false,
    slowCallMs: 300,
    isExtensive: false,
    ...options,
    operations: { node, leases: node, cluster: node, database: node, leadership: node, downgrades: node },
    tokens: node.tokens,
    registry,
    logger,
  });
  const grpc = new GrpcServer({
    methods: api.methods,
    limits: { receiveBytesMax: MAX_REQUEST_BYTES + GRPC_OVERHEAD_BYTES, concurrentStreamsMax: 1000 },
    keepalive: { minTimeMs: 5000, intervalMs: 7_200_000, timeoutMs: 20_000 },
    fallback: createFallback((_incoming, outgoing) => outgoing.writeHead(404).end()),
    metrics: api.getMethodMetrics,
    logger,
  });
  const server = createServer((socket) => grpc.serve(socket));
  await new Promise<void>((resolve) => {
    server.listen(port, "127.0.0.1", resolve);
  });
  return {
    node,
    api,
    registry,
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    logged,
    async close() {
      api.close();
      server.close();
      await grpc.close(0);
    },
  };
}
