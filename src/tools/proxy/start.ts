/**
 * A proxy on its addresses: `--proxy on|readonly`, or a node for which its discovery token had no place. Source: etcd
 * `server/etcdmain/etcd.go` `startProxy`.
 */
import { join } from "node:path";
import type { Logger } from "../../lib/logger.ts";
import { KEYSPACE_LIMITS, SlowClientBudget } from "../../lib/slow-client-budget.ts";
import { createAccess } from "../../node/api/http/host-and-origin.ts";
import type { NodeConfig } from "../../node/config/node-config.ts";
import { openClientDoors } from "../../node/member/listeners.ts";
import { isEmpty, openTlsSide } from "../../node/member/node-tls.ts";
import { plainRefusal, type Refusal, type RefusalReason } from "../../wire/net/refusal.ts";
import type { ClientTls } from "../../wire/pki/tls.ts";
import { ClusterFile } from "./cluster-file.ts";
import { connectTo } from "./connect.ts";
import { Endpoints } from "./endpoints.ts";
import { createHandler } from "./handler.ts";
import { createMemberList } from "./members.ts";
import { createProxyMetrics } from "./metrics.ts";
import { createForward } from "./reverse.ts";
import { createTunnels } from "./tunnel.ts";
import { createUpstream } from "./upstream.ts";

/** A running proxy. */
export interface Proxy {
  /** As bound, as URLs. */
  readonly clientUrls: readonly string[];
  /** Takes no new connection and ends the open ones. @param deadlineMs What is still in flight then is cut. */
  close(deadlineMs: number): Promise<void>;
}

/** The folder of the data directory that says that this node is a proxy. */
const PROXY_FOLDER = "proxy";

/**
 * @param findPeers The members' peer URLs by the node's flags. Only asked when the data directory does not know them:
 * what a proxy has found once wins over a discovery token, which may have gone since.
 * @throws UsageError, EnvironmentError for what it cannot be started with, and what `findPeers` throws.
 */
export async function startProxy(
  config: NodeConfig,
  findPeers: () => Promise<readonly string[]>,
  logger: Logger,
): Promise<Proxy> {
  logger.info("v2 API proxy starting");
  const folder = join(config.dataDir, PROXY_FOLDER);
  const file = new ClusterFile(folder);
  const peerUrls = await knownPeers(config, file, findPeers, logger);
  const dialTimeoutMs = config.proxyDialTimeoutMs;
  const [front, memberTls, peerTls] = [
    await openTlsSide("client", config, logger, { autoTlsFolder: join(folder, "clientCerts") }),
    await openMemberTls(config, logger),
    await openPeerTls(config, logger),
  ];
  const isReadonly = config.proxy === "readonly";
  const endpoints = await Endpoints.open({
    ask: createMemberList({ peerUrls, file, tls: peerTls, dialTimeoutMs, logger }),
    refreshIntervalMs: config.proxyRefreshIntervalMs,
    failureWaitMs: config.proxyFailureWaitMs,
    logger,
  });
  const upstream = createUpstream({
    tls: memberTls,
    dialTimeoutMs,
    writeTimeoutMs: config.proxyWriteTimeoutMs,
    readTimeoutMs: config.proxyReadTimeoutMs,
  });
  const metrics = createProxyMetrics();
  const tunnels = createTunnels({
    endpoints,
    connect: (url) => connectTo(url, { tls: memberTls, dialTimeoutMs, protocols: ["h2"] }),
    isReadonly,
    logger,
  });
  const onRequest = createHandler({
    forward: createForward({ endpoints, upstream, metrics, logger }),
    endpoints,
    access: createAccess(config.cors, []),
    metrics,
    isReadonly,
    logger,
  });
  const serving = {
    onRequest,
    onHttp2: tunnels.take,
    // Only who speaks nothing but HTTP/2 has to do without failing over between requests.
    preferHttp1: true,
    refusal: refusalOf,
  };
  try {
    const budget = new SlowClientBudget(KEYSPACE_LIMITS, logger);
    const doors = await openClientDoors(config, front, { ...serving, budget }, logger);
    const clientUrls = doors.flatMap(({ urls }) => urls);
    for (const host of clientUrls) logger.info("v2 proxy started listening on client requests", { host });
    return {
      clientUrls,
      async close(deadlineMs) {
        endpoints.close();
        const closed = Promise.all(doors.map((door) => door.close(deadlineMs)));
        tunnels.close();
        await closed;
        upstream.close();
      },
    };
  } catch (error) {
    endpoints.close();
    upstream.close();
    throw error;
  }
}

/** As etcd's proxy, which reads a whole body before it does anything else. */
function refusalOf(reason: RefusalReason): Refusal {
  if (reason !== "cutShort") return plainRefusal(reason);
  return {
    status: "500 Internal Server Error",
    contentType: "application/json",
    body: `{"message":"httpproxy: failed to read request body: unexpected EOF"}`,
  };
}

async function knownPeers(
  config: NodeConfig,
  file: ClusterFile,
  findPeers: () => Promise<readonly string[]>,
  logger: Logger,
): Promise<readonly string[]> {
  const kept = file.read();
  if (kept === undefined) {
    const found = await findPeers();
    logger.info("proxy using peer URLS", { "peer-urls": found });
    return found;
  }
  const ignored = (what: string): void =>
    logger.warn(`${what} ignored since the proxy has already been initialized; valid cluster file found`, {
      "cluster-file": file.path,
    });
  if (config.discovery !== "") ignored("discovery token");
  if (config.discoverySrv !== "") ignored("DNS SRV discovery");
  logger.info("proxy using peer URLS from cluster file", { "peer-urls": kept, "cluster-file": file.path });
  return kept;
}

/** Towards the members' client URLs: the flags for clients, or where these say nothing, those for peers. */
async function openMemberTls(config: NodeConfig, logger: Logger): Promise<ClientTls> {
  const { clientTls, peerTls } = config;
  const saysNothing = isEmpty(clientTls) && clientTls.trustedCaFile === "";
  const flags = { ...(saysNothing ? peerTls : clientTls), autoTls: false };
  const side = await openTlsSide("client", { ...config, clientTls: flags }, logger, {
    skipVerification: clientTls.autoTls,
  });
  return side.client;
}

async function openPeerTls(config: NodeConfig, logger: Logger): Promise<ClientTls> {
  const peerTls = { ...config.peerTls, autoTls: false };
  const side = await openTlsSide("peer", { ...config, peerTls }, logger, {
    skipVerification: config.peerTls.autoTls,
  });
  return side.client;
}
