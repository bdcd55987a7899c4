/**
 * Starts the v2 proxy, for `--proxy on|readonly` or for a node that found its cluster full. Source: etcd
 * `server/etcdmain/etcd.go` `startProxy`.
 */

import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import { join } from "node:path";
import type { Logger } from "pino";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { toGoJsonString } from "#lib/go/json.ts";
import { KEYSPACE_LIMITS, MemoryBudget } from "#lib/limits/memory-budget.ts";
import { MSG } from "#lib/log/log-messages.ts";
import type { ClientTls } from "#net/pki/tls.ts";
import { failRequest } from "#net/server/fail-request.ts";
import {
  buildPlainRejection,
  type HttpRejection,
  type HttpRejectionReason,
} from "#net/server/http-rejection.ts";
import { parseTarget } from "../api/http/go-path.ts";
import { HostAndOriginPolicy } from "../api/http/host-and-origin.ts";
import { type ApiResponse, emptyResponse, methodNotAllowed, textResponse } from "../api/http/response.ts";
import { buildMetricsResponse, redirectIfUnclean, sendBadRequest, sendResponse } from "../api/http/send.ts";
import { tryEachUrl } from "../bootstrap/try-each-url.ts";
import { openClientListeners, type Serving } from "../member/listeners.ts";
import { hasNoCertificate, openTlsSide } from "../member/node-tls.ts";
import { getMembers, JOIN_TIMEOUT_MS } from "../peer/cluster-http.ts";
import { isOwnUrl, lacksClientUrl } from "./client-urls.ts";
import { ClusterFile } from "./cluster-file.ts";
import { Endpoints } from "./endpoints.ts";
import { createProxyMetrics, type ProxyMetrics } from "./metrics.ts";
import { createForward, type Forward } from "./reverse.ts";
import { Tunnels } from "./tunnel.ts";
import { Upstream } from "./upstream.ts";

/** A running proxy. */
export interface Proxy {
  /** The URLs with the ports that were bound. */
  readonly clientUrls: readonly string[];
  /** Closes gracefully, and destroys the connections that remain after `deadlineMs`. */
  close(deadlineMs: number): Promise<void>;
}

/** This folder marks a data directory as a proxy's. */
const PROXY_FOLDER = "proxy";

/**
 * Finds the members and opens the client listeners.
 * @param findPeers Finds the peer URLs from the flags. It is called only if there is no cluster file, because the
 * discovery token may have expired since the first start.
 * @throws UsageError, EnvironmentError, or the error of `findPeers`.
 */
export async function startProxy(
  config: NodeConfig,
  findPeers: () => Promise<readonly string[]>,
  logger: Logger,
): Promise<Proxy> {
  logger.info(MSG.proxyStarting);
  const folder = join(config.dataDir, PROXY_FOLDER);
  const file = new ClusterFile(folder);
  const peerUrls = await loadPeerUrls(config, file, findPeers, logger);
  const dialTimeoutMs = config.proxyDialTimeoutMs;
  const front = await openTlsSide("client", config, logger, { autoTlsFolder: join(folder, "clientCerts") });
  const memberTls = await openMemberTls(config, logger);
  const peerTls = await openPeerTls(config, logger);
  const isReadonly = config.proxy === "readonly";
  const endpoints = await Endpoints.open({
    fetchUrls: createMemberList({
      peerUrls,
      listeners: config.listenClientUrls,
      file,
      tls: peerTls,
      dialTimeoutMs,
      logger,
    }),
    refreshIntervalMs: config.proxyRefreshIntervalMs,
    failureWaitMs: config.proxyFailureWaitMs,
    logger,
  });
  const upstream = new Upstream({
    tls: memberTls,
    dialTimeoutMs,
    writeTimeoutMs: config.proxyWriteTimeoutMs,
    readTimeoutMs: config.proxyReadTimeoutMs,
  });
  const metrics = createProxyMetrics();
  const tunnels = new Tunnels({
    endpoints,
    upstream,
    isReadonly,
    logger,
  });
  const onRequest = createHandler({
    forward: createForward({ endpoints, upstream, metrics, logger }),
    endpoints,
    access: new HostAndOriginPolicy(config.cors, []),
    metrics,
    isReadonly,
    logger,
  });
  const serving: Serving = {
    onRequest,
    onHttp2: tunnels.take,
    // HTTP/1.1 requests fail over one by one, but an HTTP/2 connection stays with one member.
    preferHttp1: true,
    buildRejection: toProxyRejection,
  };
  try {
    const budget = new MemoryBudget(KEYSPACE_LIMITS, logger);
    const listeners = await openClientListeners(config, front, { ...serving, budget }, logger);
    const clientUrls = listeners.flatMap(({ urls }) => urls);
    for (const host of clientUrls) logger.info({ host }, MSG.proxyListening);
    return {
      clientUrls,
      async close(deadlineMs) {
        endpoints.close();
        const closed = Promise.all(listeners.map((listener) => listener.close(deadlineMs)));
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

/** Builds the response to a malformed request. Like etcd's proxy, it reports a truncated body with status 500. */
function toProxyRejection(reason: HttpRejectionReason): HttpRejection {
  if (reason !== "cutShort") return buildPlainRejection(reason);
  return {
    status: "500 Internal Server Error",
    contentType: "application/json",
    body: `{"message":"httpproxy: failed to read request body: unexpected EOF"}`,
  };
}

async function loadPeerUrls(
  config: NodeConfig,
  file: ClusterFile,
  findPeers: () => Promise<readonly string[]>,
  logger: Logger,
): Promise<readonly string[]> {
  const kept = file.read();
  if (kept === undefined) {
    const found = await findPeers();
    logger.info({ "peer-urls": found }, MSG.proxyPeerUrls);
    return found;
  }
  const warnIgnored = (what: string): void =>
    logger.warn(
      { "cluster-file": file.path },
      `${what} ignored since the proxy has already been initialized; valid cluster file found`,
    );
  if (config.discovery !== "" || config.discoveryV3 !== undefined) warnIgnored("discovery token");
  if (config.discoverySrv !== "") warnIgnored("DNS SRV discovery");
  logger.info({ "peer-urls": kept, "cluster-file": file.path }, MSG.proxyStoredPeerUrls);
  return kept;
}

/** TLS for the members' client URLs uses the client flags, or the peer flags if no client flag is set. */
async function openMemberTls(config: NodeConfig, logger: Logger): Promise<ClientTls> {
  const { clientTls, peerTls } = config;
  const isUnset = hasNoCertificate(clientTls) && clientTls.trustedCaFile === "";
  const flags = { ...(isUnset ? peerTls : clientTls), autoTls: false };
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

interface HandlerOptions {
  readonly forward: Forward;
  readonly endpoints: Pick<Endpoints, "available">;
  readonly access: Pick<HostAndOriginPolicy, "corsHeaders">;
  readonly metrics: ProxyMetrics;
  /** `--proxy readonly`: only GET. */
  readonly isReadonly: boolean;
  readonly logger: Logger;
}

/**
 * Routes a proxy's HTTP/1.1 requests: it serves a few paths itself and forwards the rest. Source: etcd
 * `server/etcdmain/etcd.go` `startProxy`, `server/proxy/httpproxy/proxy.go`.
 */
export function createHandler(options: HandlerOptions): RequestListener {
  const { endpoints, access, metrics } = options;
  const handle = async (incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> => {
    const { method = "", url = "", headers } = incoming;
    const target = parseTarget(url);
    if (target === undefined) {
      sendBadRequest(outgoing);
      return;
    }
    if (redirectIfUnclean(outgoing, target, [])) return;
    const { path } = target;
    if (path === "/metrics") {
      sendResponse(outgoing, await buildMetricsResponse(metrics.registry), []);
      return;
    }
    if (options.isReadonly && method !== "GET") {
      sendResponse(outgoing, emptyResponse(501), []);
      return;
    }
    // The member also adds these headers, so they appear twice, as in etcd.
    const cors = access.corsHeaders(headers.origin ?? "");
    if (method === "OPTIONS") sendResponse(outgoing, emptyResponse(200), cors);
    else if (path === "/v2/config/local/proxy") sendResponse(outgoing, serveConfig(method, endpoints), cors);
    else await options.forward(incoming, outgoing, cors);
  };
  return (incoming, outgoing) => {
    handle(incoming, outgoing).catch((error: unknown) => failRequest(options.logger, outgoing, error));
  };
}

function serveConfig(method: string, endpoints: Pick<Endpoints, "available">): ApiResponse {
  if (method !== "GET") return methodNotAllowed("GET");
  const urls = endpoints.available().map(({ url }) => toGoJsonString(url.text));
  return textResponse(`{"endpoints":[${urls.join(",")}]}\n`);
}

interface MembersOptions {
  readonly peerUrls: readonly string[];
  readonly listeners: NodeConfig["listenClientUrls"];
  readonly file: ClusterFile;
  readonly tls: ClientTls;
  readonly dialTimeoutMs: number;
  readonly logger: Logger;
}

/**
 * Fetches the member list from the first peer that responds, and saves the peer URLs for the next start. Source: etcd
 * `server/etcdmain/etcd.go` `startProxy`, `server/etcdserver/cluster_util.go` `GetClusterFromRemotePeers`.
 * Returns a function that fetches the sorted client URLs. It resolves to undefined if no member responds.
 */
function createMemberList(options: MembersOptions): () => Promise<readonly string[] | undefined> {
  const { listeners, file, tls, dialTimeoutMs, logger } = options;
  let { peerUrls } = options;
  let warned = "";
  return async () => {
    const cluster = await tryEachUrl(
      peerUrls,
      (url) => getMembers(url, { tls: tls.options, timeoutMs: JOIN_TIMEOUT_MS, dialTimeoutMs }),
      (url, error) => logger.warn({ address: `${url}/members`, error }, "failed to get cluster response"),
    );
    if (cluster === undefined) {
      logger.warn(
        { "peer-urls": peerUrls, error: "could not retrieve cluster information from the given URLs" },
        "failed to get cluster from remote peers",
      );
      return undefined;
    }
    const found = cluster.members.flatMap((member) => member.peerUrls).toSorted();
    if (found.join() !== peerUrls.join())
      logger.info({ from: peerUrls, to: found }, "proxy updated peer URLs");
    peerUrls = found;
    try {
      await file.write(found);
    } catch (error) {
      logger.warn({ error }, "proxy failed to write cluster file");
    }
    const lacking = cluster.members
      .filter((member) => lacksClientUrl(member, listeners))
      .map(({ name, clientUrls }) => `${name}=${clientUrls.join()}`);
    if (lacking.length > 0 && lacking.join() !== warned)
      logger.warn(
        {
          members: lacking,
          hint: "restart each of them with its own address in --advertise-client-urls and --listen-client-urls",
        },
        "members advertise client URLs that lead to this proxy's own machine",
      );
    warned = lacking.join();
    const clientUrls = cluster.members.flatMap((member) => member.clientUrls);
    return clientUrls.filter((url) => !isOwnUrl(url, listeners)).toSorted();
  };
}
