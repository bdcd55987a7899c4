/**
 * Starts a member's listeners, bootstrap, node and APIs, and closes them in order.
 * Source: etcd `server/embed/etcd.go` (StartEtcd, Close), `serve.go`.
 */
import { Registry } from "@prometheus-io/client";
import type { Logger } from "pino";
import { getMembers, getVersion } from "#etcd-api/peers/peer-requests.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { createFallback } from "#etcd-api/server/bridge.ts";
import { GrpcServer } from "#etcd-api/server/server.ts";
import { getVersionRange } from "#etcd-core/cluster/presented-version.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { hasMemberData } from "#etcd-core/data-dir/has-member-data.ts";
import { type AuthTokens, openAuthTokens } from "#etcd-core/state/auth/auth-tokens.ts";
import { loadSqlite } from "#etcd-core/storage/sqlite/sqlite-file.ts";
import { KEYSPACE_LIMITS, MemoryBudget } from "#lib/limits/memory-budget.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { systemResolver } from "#lib/resolver.ts";
import { VERSION } from "#lib/version.ts";
import type { ConnectTls } from "#net/client/dial.ts";
import { restrictToDomain } from "#net/pki/client-tls.ts";
import type { ClientTls, TlsSide } from "#net/pki/tls.ts";
import type { Listener } from "#net/server/listener.ts";
import { rejectOtherSites } from "./api/http/reject-other-sites.ts";
import type { UiOptions } from "./api/ui/ui.ts";
import { V2Api } from "./api/v2/api.ts";
import { createV3Api, type V3Api } from "./api/v3/api.ts";
import { GRPC_OVERHEAD_BYTES } from "./api/v3/context.ts";
import { Gateway } from "./api/v3/gateway/gateway.ts";
import { type Bootstrap, bootstrap, getDiscoveryToken } from "./bootstrap/bootstrap.ts";
import type { ClusterClient } from "./bootstrap/cluster-client.ts";
import { HeldConnections, HeldRequests } from "./held-requests.ts";
import type { StopReason } from "./member/engine.ts";
import {
  openClientListeners,
  openMetricsListeners,
  openPeerListeners,
  warnAboutIgnoredTls,
} from "./member/listeners.ts";
import { createNodeMetrics, registerFeatureMetrics } from "./member/node-metrics.ts";
import { hasNoCertificate, openTlsSide } from "./member/node-tls.ts";
import { type RunningNode, startNode } from "./member/start.ts";
import { getDowngradeEnabled } from "./peer/cluster-http.ts";

/** The time that client requests in flight get to finish at shutdown. */
const CLIENTS_DEADLINE_MS = 5000;
/** The time that peer requests get to finish at shutdown. It is short because peers retry. */
const PEERS_DEADLINE_MS = 500;

export interface StartedMember {
  /** Resolves when the node has stopped, for any reason. */
  readonly stopped: Promise<StopReason>;
  /** Transfers leadership, finishes the requests in flight, and closes everything. */
  stop(): Promise<void>;
}

/** The result of discovery for a node that registers after the cluster is full. */
export type ClusterFull = Extract<Bootstrap, { readonly type: "proxy" }>;

/**
 * Starts a member, and resolves when it serves clients. Nothing stays open if the start fails or the cluster is full.
 * @param signal Aborts the wait for other members.
 * @throws RefusedError, EnvironmentError, UsageError
 */
export async function startMember(
  config: NodeConfig,
  log: Logger,
  signal: AbortSignal,
): Promise<StartedMember | ClusterFull> {
  const lifecycle = new MemberLifecycle(config, log);
  try {
    return await lifecycle.run(signal);
  } catch (error) {
    await lifecycle.close();
    throw error;
  }
}

/** Tracks the parts that are open, so that a failed start and a shutdown close them in the same way. */
class MemberLifecycle {
  readonly #config: NodeConfig;
  readonly #log: Logger;
  readonly #logger: Logger;
  readonly #peerListeners: Listener[] = [];
  readonly #clientListeners: Listener[] = [];
  /** Requests that arrived before their handlers were ready. */
  readonly #held = { peers: new HeldRequests(), clients: new HeldRequests(), metrics: new HeldRequests() };
  #api: V2Api | undefined = undefined;
  readonly #calls = new HeldConnections();
  #v3Api: V3Api | undefined = undefined;
  #grpc: GrpcServer | undefined = undefined;
  #node: RunningNode | undefined = undefined;

  constructor(config: NodeConfig, log: Logger) {
    this.#config = config;
    this.#log = log;
    this.#logger = log.child({ caller: "node/start" });
  }

  async run(signal: AbortSignal): Promise<StartedMember | ClusterFull> {
    const config = this.#config;
    const peerTls = await this.#openTls("peer");
    const clientTls = await this.#openTls("client");
    // Listen before registering: if a port is in use, the node must fail before it has taken a slot in the discovery
    // token.
    const { peers, clients, metrics } = this.#held;
    const calls = this.#calls;
    this.#logger.info(
      { "listen-peer-urls": toUrlTexts(config.listenPeerUrls) },
      MSG.configuringPeerListeners,
    );
    const budget = new MemoryBudget(KEYSPACE_LIMITS, this.#logger);
    const serving = { budget, onHttp2: calls.onHttp2, endsEmptyBodies: true, onRequest: clients.onRequest };
    this.#peerListeners.push(
      ...(await openPeerListeners(
        config,
        peerTls,
        { onHttp2: undefined, onRequest: peers.onRequest },
        this.#logger,
      )),
    );
    this.#logger.info(
      { "listen-client-urls": toUrlTexts(config.listenClientUrls) },
      MSG.configuringClientListeners,
    );
    this.#clientListeners.push(...(await openClientListeners(config, clientTls, serving, this.#logger)));
    this.#clientListeners.push(
      ...(await openMetricsListeners(
        config,
        clientTls,
        { onRequest: metrics.onRequest, budget },
        this.#logger,
      )),
    );

    const connectTls: ConnectTls = withDiscoveryDomain(() => peerTls.client.options(), config);
    // These two calls load libraries. Make them before waiting for other members, because quorate may be upgraded
    // during that wait.
    loadSqlite();
    const tokens = this.#openTokens();
    const isRestart = hasMemberData(config);
    const found = isRestart ? undefined : await this.#bootstrap(connectTls, signal);
    if (found?.type === "proxy") {
      await this.close();
      return found;
    }
    // Reject the Raft messages held so far: they may be meant for a replaced member that had the same address.
    if (found?.isNew === false) peers.rejectHeld();
    this.#logStart(isRestart);
    const registry = new Registry();
    registerFeatureMetrics(registry, config.v3.features);
    const node = await startNode({
      config,
      bootstrap: () =>
        found === undefined
          ? Promise.reject(new Error("the write-ahead log is missing"))
          : Promise.resolve(found),
      peerTls: connectTls,
      tokens,
      registry,
      metrics: createNodeMetrics(registry),
      logger: this.#log,
    });
    this.#node = node;
    const v3Api = this.#openV3(node, tokens, registry);
    const api = new V2Api({
      node: node.v2,
      enableV2: config.enableV2,
      cors: config.cors,
      hostWhitelist: config.hostWhitelist,
      clientCertAuth: config.clientTls.clientCertAuth,
      registry,
      gateway: this.#openGateway(node, v3Api),
      ui: this.#buildUiOptions(node, v3Api),
      setLogLevel: (level) => {
        this.#log.level = level;
      },
      logger: this.#log,
    });
    this.#api = api;
    const grpc = this.#openGrpc(v3Api, api);
    peers.release(node.handlePeer);
    metrics.release(api.metricsListener);
    this.#logServing(node);
    if ((await waitUntilReadyOrEnded(node, signal)) === "ready") {
      clients.release(api.listener);
      calls.release((socket) => grpc.serve(socket));
      this.#logReady();
    }
    return { stopped: this.#closeWhenStopped(node), stop: () => this.#stop(node) };
  }

  /** @throws UsageError, EnvironmentError */
  #openTokens(): AuthTokens {
    const { authToken, authTokenTtlSeconds } = this.#config.v3;
    const logger = this.#log.child({ caller: "etcd-core/state/auth" });
    return openAuthTokens(authToken, authTokenTtlSeconds, (fields, msg) => logger.warn(fields, msg));
  }

  #openV3(node: RunningNode, tokens: AuthTokens, registry: Registry): V3Api {
    const { v3, clientTls, maxRequestBytes, metrics } = this.#config;
    this.#v3Api = createV3Api({
      ...v3,
      operations: node.v3,
      tokens,
      clientCertAuth: clientTls.clientCertAuth,
      maxRequestBytes,
      isExtensive: metrics === "extensive",
      registry,
      logger: this.#log,
    });
    return this.#v3Api;
  }

  #openGateway(node: RunningNode, v3Api: V3Api): Gateway | undefined {
    const { v3, clientTls, maxRequestBytes } = this.#config;
    if (!v3.enableGrpcGateway) return undefined;
    return new Gateway({
      methods: v3Api.methods,
      metrics: v3Api.getMethodMetrics,
      receiveBytesMax: maxRequestBytes + GRPC_OVERHEAD_BYTES,
      clientCertAuth: clientTls.clientCertAuth,
      serverVersion: () => node.v3.node.serverVersion,
      isAuthEnabled: () => node.v3.node.machine.auth.isEnabled,
      logger: this.#log.child({ caller: "node/api/v3/gateway" }),
    });
  }

  #buildUiOptions(node: RunningNode, v3Api: V3Api): UiOptions {
    return {
      node: node.v2,
      v3: node.v3.node,
      reports: () => node.reports.collect(),
      methods: v3Api.methods,
      metrics: v3Api.getMethodMetrics,
      identifyCaller: v3Api.identifyCaller,
      mayWrite: this.#config.uiWrite,
      quotaBytes: this.#config.v3.quotaBytes,
      logger: this.#log.child({ caller: "node/api/ui" }),
    };
  }

  #openGrpc(v3Api: V3Api, api: V2Api): GrpcServer {
    const { v3, maxRequestBytes } = this.#config;
    const grpc = new GrpcServer({
      methods: v3Api.methods,
      limits: {
        receiveBytesMax: maxRequestBytes + GRPC_OVERHEAD_BYTES,
        concurrentStreamsMax: v3.maxConcurrentStreams,
      },
      keepalive: {
        minTimeMs: v3.grpcKeepaliveMinTimeMs,
        intervalMs: v3.grpcKeepaliveIntervalMs,
        timeoutMs: v3.grpcKeepaliveTimeoutMs,
      },
      fallback: createFallback(rejectOtherSites(api.listener, "client", this.#config, this.#logger)),
      metrics: v3Api.getMethodMetrics,
      logger: this.#log,
    });
    this.#grpc = grpc;
    return grpc;
  }

  async #openTls(which: "client" | "peer"): Promise<TlsSide> {
    const config = this.#config;
    const side = await openTlsSide(which, config, this.#logger);
    const flags = which === "client" ? config.clientTls : config.peerTls;
    const urls =
      which === "client"
        ? [...config.listenClientUrls, ...config.listenClientHttpUrls]
        : config.listenPeerUrls;
    const given = { certificate: !hasNoCertificate(flags), clientCertAuth: flags.clientCertAuth };
    warnAboutIgnoredTls(which, urls, given, this.#logger);
    return side;
  }

  async #bootstrap(tls: ConnectTls, signal: AbortSignal): Promise<Bootstrap> {
    const config = this.#config;
    // Founders from a list ask each other whether the cluster is already running. Two that start together would each hold
    // the other's request until it times out. A founder has no data, so it has nothing to tell.
    const isListedFounder = config.initialClusterState === "new" && getDiscoveryToken(config) === "";
    using _rejecting = isListedFounder ? this.#held.peers.rejectPath("/members") : undefined;
    const client: ClusterClient = {
      fetchMembers: (url, timeoutMs) => getMembers(url, { tls, timeoutMs }),
      fetchVersion: (url, timeoutMs) => getVersion(url, { tls, timeoutMs }),
      isDowngradeEnabled: (url, timeoutMs) => getDowngradeEnabled(url, { tls, timeoutMs }),
    };
    const logger = this.#log.child({ caller: "node/bootstrap" });
    return await bootstrap(config, { names: systemResolver, client, logger, signal });
  }

  #logStart(isRestart: boolean): void {
    const config = this.#config;
    if (isRestart && (config.discovery !== "" || config.discoveryV3 !== undefined)) {
      this.#logger.warn({ "data-dir": config.dataDir }, MSG.discoveryIgnored);
    }
    this.#logger.info(
      {
        "etcd-version": getVersionRange(config.pinnedVersion).version,
        "quorate-version": VERSION,
        "node-version": process.version,
        "member-initialized": isRestart,
        name: config.name,
        "data-dir": config.dataDir,
        "wal-dir": config.walDir,
        "force-new-cluster": config.forceNewCluster,
        "heartbeat-interval": `${config.heartbeatMs}ms`,
        "election-timeout": `${config.electionMs}ms`,
        "initial-election-tick-advance": config.initialElectionTickAdvance,
        "snapshot-count": config.snapshotCount,
        "max-wals": config.maxWals,
        "max-snapshots": config.maxSnapshots,
        "snapshot-catchup-entries": config.snapshotCatchUpEntries,
        ...this.#getUrlFields(),
        cors: config.cors,
        "host-whitelist": config.hostWhitelist,
        "initial-cluster": config.initialCluster,
        "initial-cluster-state": config.initialClusterState,
        "initial-cluster-token": config.initialClusterToken,
        "max-request-bytes": config.maxRequestBytes,
        "pre-vote": config.preVote,
        "discovery-url": config.discovery,
        "discovery-token": config.discoveryV3?.token ?? "",
        "discovery-endpoints": config.discoveryV3?.endpoints.join(",") ?? "",
        "discovery-proxy": config.discoveryProxy,
      },
      MSG.serverStarting,
    );
    if (config.unsafeNoFsync) {
      this.#logger.warn("--unsafe-no-fsync: a machine crash loses data and may corrupt the cluster");
    }
  }

  #getUrlFields(): Readonly<Record<string, readonly string[]>> {
    const config = this.#config;
    return {
      "initial-advertise-peer-urls": config.advertisePeerUrls,
      "listen-peer-urls": toUrlTexts(config.listenPeerUrls),
      "advertise-client-urls": config.advertiseClientUrls,
      "listen-client-urls": toUrlTexts(config.listenClientUrls),
      "listen-metrics-urls": toUrlTexts(config.listenMetricsUrls),
    };
  }

  #logServing(node: RunningNode): void {
    this.#logger.info(
      { "local-member-id": formatId(node.v2.memberId), ...this.#getUrlFields() },
      MSG.serverListening,
    );
    for (const address of this.#peerListeners.flatMap(({ urls }) => urls))
      this.#logger.info({ address }, MSG.servingPeers);
  }

  #logReady(): void {
    const logger = this.#logger;
    logger.info(MSG.memberReady);
    for (const address of this.#clientListeners.flatMap(({ urls }) => urls)) {
      const isPlaintext = address.startsWith("http:") || address.startsWith("unix:");
      logger.info({ address }, isPlaintext ? MSG.servingInsecurely : MSG.servingSecurely);
    }
  }

  /** Closes the listeners and APIs when the node stops by itself. */
  async #closeWhenStopped(node: RunningNode): Promise<StopReason> {
    const reason = await node.stopped;
    await this.close();
    return reason;
  }

  async #stop(node: RunningNode): Promise<void> {
    const { name, dataDir, advertisePeerUrls, advertiseClientUrls } = this.#config;
    const fields = {
      name,
      "data-dir": dataDir,
      "advertise-peer-urls": advertisePeerUrls,
      "advertise-client-urls": advertiseClientUrls,
    };
    this.#logger.info(fields, MSG.serverClosing);
    // Close the clients first, because their requests still need the node, and the node needs its peers.
    await this.#closeClients();
    await node.stop();
    await this.close();
    this.#logger.info(fields, MSG.serverClosed);
  }

  async #closeClients(): Promise<void> {
    this.#held.clients.close();
    this.#held.metrics.close();
    const listeners = this.#clientListeners.splice(0);
    const closed = Promise.all(listeners.map((listener) => listener.close(CLIENTS_DEADLINE_MS)));
    this.#calls.close();
    const grpc = this.#grpc;
    const v3Api = this.#v3Api;
    this.#grpc = undefined;
    this.#v3Api = undefined;
    const drained = grpc?.close(CLIENTS_DEADLINE_MS);
    v3Api?.close();
    this.#api?.close();
    await Promise.all([closed, drained]);
  }

  /** Closes the clients, the node and the peers, in this order. It is safe to call repeatedly. */
  async close(): Promise<void> {
    await this.#closeClients();
    this.#held.peers.close();
    await this.#node?.stop();
    await Promise.all(this.#peerListeners.splice(0).map((listener) => listener.close(PEERS_DEADLINE_MS)));
  }
}

/** Waits until the node is ready, or has stopped before becoming ready. @throws The abort reason of `signal`. */
function waitUntilReadyOrEnded(node: RunningNode, signal: AbortSignal): Promise<"ready" | "ended"> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason as Error);
    if (signal.aborted) abort();
    signal.addEventListener("abort", abort, { once: true });
    void node.ready.then(() => resolve("ready"));
    void node.stopped.then(() => resolve("ended"));
  });
}

function toUrlTexts(urls: readonly { readonly text: string }[]): readonly string[] {
  return urls.map(({ text }) => text);
}

/**
 * Without a trusted CA file, a peer's certificate must be valid for the `--discovery-srv` domain, as in etcd, or for a
 * host inside that domain. The system's CAs vouch for anybody's own host, which a forged SRV record could name. Source:
 * etcd `server/embed/config.go` (PeerURLsMapAndToken).
 */
export function withDiscoveryDomain(
  options: ClientTls["options"],
  { discoverySrv: domain, peerTls }: Pick<NodeConfig, "discoverySrv" | "peerTls">,
): ClientTls["options"] {
  if (domain === "" || peerTls.trustedCaFile !== "") return options;
  return restrictToDomain(domain, { options }).options;
}
