/** `quorate gateway start`: etcd's L4 gateway. Source: etcd `server/etcdmain/gateway.go`. */

import { createLogger } from "#lib/log/logger.ts";
import { TcpGateway } from "#tools/proxy/gateway.ts";
import { GATEWAY_FLAGS, readGatewayOptions } from "#tools/proxy/gateway-flags.ts";
import { srvEndpoints } from "#tools/proxy/srv-endpoints.ts";
import type { Command } from "../support/command.ts";
import { startCommand } from "../support/start-command.ts";

export const gateway: Command = startCommand({
  name: "gateway",
  summary: "forward TCP connections to the members of a cluster",
  flags: GATEWAY_FLAGS,
  async start(argv, warnings) {
    const options = readGatewayOptions(argv, process.env);
    if (options === "help") return options;
    const logger = createLogger("info").named("etcdmain/gateway.go");
    for (const warning of warnings) logger.warn(warning);
    logger.info("Running: ", { args: ["quorate", "gateway", "start", ...argv] });
    const found = await srvEndpoints(options.srv, logger.named("etcdmain/util.go"));
    const given = options.endpoints.map((endpoint) => ({ ...endpoint, priority: 0, weight: 0 }));
    const { listen, retryDelayMs } = options;
    const targets = found.length > 0 ? found : given;
    const running = await TcpGateway.start(
      { listen, targets, retryDelayMs },
      logger.named("tcpproxy/userspace.go"),
    );
    return { logger, close: () => running.close() };
  },
});
