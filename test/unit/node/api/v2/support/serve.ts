/** The API over a cluster of one member in memory, on a real port. */
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { Registry } from "@prometheus-io/client";
import { onTestFinished } from "vitest";
import { createLogger } from "#lib/log/logger.ts";
import { serveUpgrades, wantsWebSocket } from "#net/server/upgrade.ts";
import { V2Api, type V2ApiOptions } from "#node/api/v2/api.ts";
import { createOneMemberNode, type OneMemberNode } from "#test/support/one-member-node.ts";

export interface Served {
  readonly node: OneMemberNode;
  readonly api: V2Api;
  readonly server: Server;
  readonly port: number;
  readonly url: string;
  /** The same API's listener for `--listen-metrics-urls`. */
  readonly metricsUrl: string;
  readonly logged: string[];
}

export async function serveApi(
  options: Partial<Omit<V2ApiOptions, "node" | "logger">> = {},
  node: OneMemberNode = createOneMemberNode(),
): Promise<Served> {
  const logged: string[] = [];
  const api = new V2Api({
    enableV2: true,
    cors: ["*"],
    hostWhitelist: ["*"],
    clientCertAuth: false,
    registry: new Registry(),
    gateway: undefined,
    ui: undefined,
    setLogLevel: () => undefined,
    ...options,
    node,
    logger: createLogger("debug", (line) => logged.push(line)),
  });
  const server = await listen(api.listener);
  const metrics = await listen(api.metricsListener);
  onTestFinished(() => {
    api.close();
    for (const each of [server, metrics]) {
      each.closeAllConnections();
      each.close();
    }
  });
  const { port } = server.address() as AddressInfo;
  return {
    node,
    api,
    server,
    port,
    url: `http://127.0.0.1:${port}`,
    metricsUrl: `http://127.0.0.1:${(metrics.address() as AddressInfo).port}`,
    logged,
  };
}

async function listen(listener: V2Api["listener"]): Promise<Server> {
  const server = createServer({ requireHostHeader: false, shouldUpgradeCallback: wantsWebSocket }, listener);
  serveUpgrades(server, listener);
  await new Promise<void>((resolve) => {
    server.listen(0, "127.0.0.1", resolve);
  });
  return server;
}
