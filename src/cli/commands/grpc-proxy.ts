/** `quorate grpc-proxy start`: etcd's gRPC proxy. Source: etcd `server/etcdmain/grpc_proxy.go`. */

import { createLogger } from "#lib/log/logger.ts";
import { GRPC_PROXY_FLAGS, readGrpcProxyOptions } from "#tools/proxy/grpc-proxy/flags.ts";
import { startGrpcProxy } from "#tools/proxy/grpc-proxy/start.ts";
import type { Command } from "../support/command.ts";
import { startCommand } from "../support/start-command.ts";

/** The time that calls in flight get to finish at shutdown. */
const CLOSE_MS = 5000;

export const grpcProxy: Command = startCommand({
  name: "grpc-proxy",
  summary: "proxy the v3 API, caching reads and merging watches",
  flags: GRPC_PROXY_FLAGS,
  async start(argv, warnings) {
    const options = readGrpcProxyOptions(argv, process.env);
    if (options === "help") return options;
    const logger = createLogger(options.isDebugging ? "debug" : "info").named("etcdmain/grpc_proxy.go");
    for (const warning of warnings) logger.warn(warning);
    for (const flag of options.idle) logger.warn("flag has no effect", { flag });
    const running = await startGrpcProxy(options, logger);
    return { logger, close: () => running.close(CLOSE_MS) };
  },
});
