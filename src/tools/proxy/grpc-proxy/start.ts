/** Starts and stops a gRPC proxy. Source: etcd `server/etcdmain/grpc_proxy.go` (startGRPCProxy). */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { UsageError } from "#lib/errors.ts";
import { KEYSPACE_LIMITS, SlowClientBudget } from "#lib/limits/slow-client-budget.ts";
import { type Logger, silentLogger } from "#lib/log/logger.ts";
import { throttledLog } from "#lib/log/throttled-log.ts";
import { Registry } from "#lib/prom-client.ts";
import { createGrpcMetrics } from "#node/api/v3/grpc-metrics.ts";
import { GrpcClient } from "#wire/client/grpc-client.ts";
import { GrpcServer } from "#wire/grpc/server.ts";
import { opensslCiphers } from "#wire/pki/cipher-suites.ts";
import { openClientTls } from "#wire/pki/client-tls.ts";
import { commonNameOf } from "#wire/pki/common-name.ts";
import { certificateIn, type KeyPairFiles } from "#wire/pki/key-pair.ts";
import { DEFAULT_PROTOCOL } from "#wire/pki/secure-context.ts";
import { selfSigned } from "#wire/pki/self-signed.ts";
import { openServerTls } from "#wire/pki/server-tls.ts";
import type { ClientTls, ServerTls } from "#wire/pki/tls.ts";
import { connectionLimit, warnOfLowConnectionLimit } from "#wire/server/connection-limit.ts";
import { Listener, type ListenerOptions } from "#wire/server/listener.ts";
import { srvEndpoints } from "../srv-endpoints.ts";
import type { GrpcProxyOptions } from "./flags.ts";
import { KvProxy } from "./kv.ts";
import { listProxies, syncEndpoints } from "./members.ts";
import { createMethods } from "./methods.ts";
import { createGrpcProxyMetrics } from "./metrics.ts";
import { createPages } from "./pages.ts";
import { ProxyRegistration } from "./registration.ts";
import { WatchProxy } from "./watch.ts";

export interface GrpcProxy {
  /** The URL of the bound address. */
  readonly url: string;
  /** @param deadlineMs Calls that still run after this time are canceled. */
  close(deadlineMs: number): Promise<void>;
}

/** grpc-go's default, which etcd's proxy does not change. */
const CLIENT_MESSAGE_BYTES_MAX = 4 * 1024 * 1024;
/** The attempts per call, as in etcd's client. */
const ATTEMPTS_MAX = 100;
const LIMITS: ListenerOptions["limits"] = {
  headerBytesMax: 1024 * 1024 + 4096,
  headerCountMax: 2000,
  connectionsMax: connectionLimit(),
  headersMs: 10_000,
  requestMs: 60_000,
  checkMs: 2000,
  keepAliveMs: 600_000,
  stalledMs: 0,
  readMs: 0,
  writeMs: 0,
};
const NO_NAMES = { commonNames: [], hostnames: [] };

/** @throws UsageError, EnvironmentError */
export async function startGrpcProxy(options: GrpcProxyOptions, logger: Logger): Promise<GrpcProxy> {
  // These run in reverse order, both at shutdown and after a failed start.
  const closers: ((deadlineMs: number) => unknown)[] = [];
  const close = async (deadlineMs: number): Promise<void> => {
    for (const closer of closers.toReversed()) await closer(deadlineMs);
  };
  try {
    warnOfLowConnectionLimit(logger);
    const serverTls = await openListenTls(options, logger);
    const tls = openClusterTls(options, logger);
    const isSecure = hasClusterTls(options);
    const upstreamTls = options.clusterTls.certFile === "" ? tls : withFixedCertificate(tls);
    const upstream = createClient(options, await endpointsOf(options, logger), isSecure, upstreamTls);
    closers.push(() => upstream.close());
    const selfClient = createSelfClient(options, serverTls, upstreamTls, logger);
    closers.push(() => selfClient?.close());
    const registry = new Registry();
    const counts = createGrpcProxyMetrics(registry);
    const metrics = createGrpcMetrics(registry, false, logger.named("grpcproxy"));
    const kv = new KvProxy(upstream, counts);
    if (options.isOrdered) await kv.enableOrdering(logger);
    const watch = new WatchProxy({ upstream, counts, logger: logger.named("grpcproxy/watch.go") });
    const listMembers =
      options.advertiseClientUrl === "" ? undefined : () => listProxies(upstream, options, logger);
    const server = new GrpcServer({
      methods: createMethods({ upstream, kv, watch, listMembers }),
      limits: {
        receiveBytesMax: CLIENT_MESSAGE_BYTES_MAX,
        concurrentStreamsMax: options.concurrentStreamsMax || Number.POSITIVE_INFINITY,
      },
      keepalive: options.keepalive,
      fallback: undefined,
      metrics: metrics.ofMethod,
      logger,
    });
    const onRequest = createPages({ upstream, selfClient, tls, isSecure, registry, logger });
    const listeners = await openListeners(
      options,
      serverTls,
      onRequest,
      (socket) => server.serve(socket),
      logger,
    );
    closers.push((deadlineMs) => Promise.all([server, ...listeners].map((each) => each.close(deadlineMs))));
    // Watches never finish, so they must end before the server waits for its calls.
    closers.push(() => watch.close());
    if (options.endpointsSyncMs > 0) {
      const timer = setInterval(() => void syncEndpoints(upstream, logger), options.endpointsSyncMs);
      closers.push(() => clearInterval(timer));
    }
    if (options.resolverPrefix !== "") {
      const registration = new ProxyRegistration(upstream, options, logger.named("grpcproxy/register.go"));
      closers.push(() => registration.stop());
    }
    logger.info("started gRPC proxy", { address: options.listenText });
    return { url: listeners[0]?.urls[0] ?? "", close };
  } catch (error) {
    await close(0);
    throw error;
  }
}

async function endpointsOf(options: GrpcProxyOptions, logger: Logger): Promise<readonly string[]> {
  const found = await srvEndpoints(options.srv, logger.named("etcdmain/util.go"));
  return found.length > 0 ? found.map(({ url }) => url) : options.endpoints;
}

async function openListeners(
  options: GrpcProxyOptions,
  serverTls: ServerTls | undefined,
  onRequest: NonNullable<ListenerOptions["onRequest"]>,
  onHttp2: NonNullable<ListenerOptions["onHttp2"]>,
  logger: Logger,
): Promise<readonly Listener[]> {
  const warn = throttledLog((msg, fields) => logger.warn(msg, fields));
  const common = {
    limits: LIMITS,
    budget: new SlowClientBudget(KEYSPACE_LIMITS, logger),
    onRequest,
    logger,
    onRejected: (fields: Parameters<ListenerOptions["onRejected"]>[0]) => warn("rejected connection", fields),
  };
  const listeners = [
    await Listener.open({
      ...common,
      address: options.listen,
      namedBy: `--listen-addr ${options.listenText}`,
      plain: serverTls === undefined,
      tls: serverTls,
      onHttp2,
    }),
  ];
  logger.info("listening for gRPC proxy client requests", { address: options.listenText });
  const { metrics } = options;
  if (metrics === undefined) return listeners;
  try {
    const { address, isSecure, text } = metrics;
    const namedBy = `--metrics-addr ${text}`;
    const tls = isSecure ? serverTls : undefined;
    listeners.push(
      await Listener.open({ ...common, address, namedBy, plain: tls === undefined, tls, onHttp2: undefined }),
    );
    logger.info("gRPC proxy listening for metrics", { address: text });
    logger.info("gRPC proxy server metrics URL serving");
    return listeners;
  } catch (error) {
    await Promise.all(listeners.map((listener) => listener.close(0)));
    throw error;
  }
}

async function openListenTls(options: GrpcProxyOptions, logger: Logger): Promise<ServerTls | undefined> {
  const { certFile, keyFile, trustedCaFile, crlFile, autoTls } = options.listenTls;
  const folder = join(options.dataDir, "fixtures", "proxy");
  const files: KeyPairFiles | undefined =
    certFile !== ""
      ? { certFile, keyFile }
      : autoTls
        ? await selfSigned(folder, [options.listen.host], options.selfSignedCertValidityYears, logger)
        : undefined;
  if (files === undefined) return undefined;
  const tls = await openServerTls(
    {
      files,
      trustedCaFile: trustedCaFile || undefined,
      crlFile: crlFile || undefined,
      protocol: { ...DEFAULT_PROTOCOL, ciphers: opensslCiphers(options.cipherSuites) },
    },
    logger,
  );
  const { certFile: cert, keyFile: key } = files;
  logger.info("gRPC proxy server TLS", {
    "tls-info": `cert = ${cert}, key = ${key}, trusted-ca = ${trustedCaFile}, client-cert-auth = ${tls.clientCertAuth}, crl-file = ${crlFile}`,
  });
  return tls;
}

function openClusterTls({ clusterTls }: GrpcProxyOptions, logger: Logger): ClientTls {
  const { certFile, keyFile, trustedCaFile, skipVerification } = clusterTls;
  if (skipVerification) {
    logger.warn(
      "--insecure-skip-tls-verify was given, this grpc proxy process skips authentication of etcd server TLS certificates. This option should be enabled only for testing purposes.",
    );
  }
  const files = certFile === "" ? undefined : { certFile, keyFile };
  const tls = openClientTls(
    { files, trustedCaFile: trustedCaFile || undefined, skipVerification, allowed: NO_NAMES },
    logger,
  );
  if (files === undefined) return tls;
  const name = commonNameOf(certificateIn(certFile, readFileSync(certFile)).toLegacyObject());
  if (name) {
    throw new UsageError(
      `cert has non empty Common Name (${name}): ${certFile}; members would authenticate every client without a token as that user; use a certificate without a Common Name`,
    );
  }
  return tls;
}

/** A renewed certificate would bypass the check of its common name, so gRPC calls keep the current one. */
function withFixedCertificate(tls: ClientTls): ClientTls {
  const checked = tls.options();
  return { options: () => checked };
}

/** Any of these flags enables TLS for endpoints without a scheme. */
function hasClusterTls({ clusterTls }: GrpcProxyOptions): boolean {
  return clusterTls.certFile !== "" || clusterTls.trustedCaFile !== "" || clusterTls.skipVerification;
}

function createClient(
  options: GrpcProxyOptions,
  endpoints: readonly string[],
  isSecure: boolean,
  tls: ClientTls,
): GrpcClient {
  return new GrpcClient({
    endpoints,
    isSecure,
    tls,
    isRoundRobin: true,
    attemptsMax: ATTEMPTS_MAX,
    sendBytesMax: options.sendBytesMax,
    receiveBytesMax: options.receiveBytesMax,
    keepalive: {
      intervalMs: options.dialKeepaliveMs,
      timeoutMs: options.dialKeepaliveTimeoutMs,
      permitWithoutStream: options.permitWithoutStream,
    },
  });
}

/** The client with which `/proxy/health` calls this proxy. It does not verify an `--auto-tls` certificate. */
function createSelfClient(
  options: GrpcProxyOptions,
  serverTls: ServerTls | undefined,
  clusterTls: ClientTls,
  logger: Logger,
): GrpcClient | undefined {
  const { advertiseClientUrl, listenTls } = options;
  if (advertiseClientUrl === "") return undefined;
  logger.info("create proxy client", { grpcProxyAdvertiseClientURL: advertiseClientUrl });
  if (serverTls === undefined) return createClient(options, [advertiseClientUrl], false, clusterTls);
  const { certFile, keyFile, trustedCaFile, autoTls } = listenTls;
  const tls = openClientTls(
    {
      files: certFile === "" ? undefined : { certFile, keyFile },
      trustedCaFile: trustedCaFile || undefined,
      skipVerification: autoTls && certFile === "",
      allowed: NO_NAMES,
    },
    silentLogger,
  );
  return createClient(options, [advertiseClientUrl], true, tls);
}
