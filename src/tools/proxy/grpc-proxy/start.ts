/** A gRPC proxy on its address. Source: etcd `server/etcdmain/grpc_proxy.go` (startGRPCProxy). */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { UsageError } from "../../../lib/errors.ts";
import { bytesOfLatin1 } from "../../../lib/latin1.ts";
import { type Logger, silentLogger } from "../../../lib/logger.ts";
import { Registry } from "../../../lib/prom-client.ts";
import { KEYSPACE_LIMITS, SlowClientBudget } from "../../../lib/slow-client-budget.ts";
import { throttledLog } from "../../../lib/throttled-log.ts";
import { createGrpcMetrics } from "../../../node/api/v3/grpc-metrics.ts";
import { GrpcServer } from "../../../wire/grpc/server.ts";
import { connectionLimit, warnOfLowConnectionLimit } from "../../../wire/net/connection-limit.ts";
import { Listener, type ListenerOptions } from "../../../wire/net/listener.ts";
import { commonNameOf } from "../../../wire/pki/allowed-names.ts";
import { opensslCiphers } from "../../../wire/pki/cipher-suites.ts";
import { openClientTls } from "../../../wire/pki/client-tls.ts";
import { certificateIn, type KeyPairFiles } from "../../../wire/pki/key-pair.ts";
import { selfSigned } from "../../../wire/pki/self-signed.ts";
import { DEFAULT_PROTOCOL, openServerTls } from "../../../wire/pki/server-tls.ts";
import type { ClientTls, ServerTls } from "../../../wire/pki/tls.ts";
import * as rpc from "../../../wire/proto/gen/rpc.ts";
import { RpcError } from "../../../wire/proto/rpc-error.ts";
import { srvEndpoints } from "../srv-endpoints.ts";
import type { GrpcProxyOptions } from "./flags.ts";
import { Kv } from "./kv.ts";
import { type KvCalls, MemberKv } from "./member-kv.ts";
import { listMembers, type MembersOptions, syncEndpoints } from "./members.ts";
import { createMethods } from "./methods.ts";
import { createProxyCounts } from "./metrics.ts";
import { createPages } from "./pages.ts";
import { Registration } from "./registration.ts";
import { ownCall, Upstream } from "./upstream.ts";
import { WatchProxy } from "./watch.ts";

export interface GrpcProxy {
  /** As bound, as a URL. */
  readonly url: string;
  /** @param deadlineMs What is in flight then is cut. */
  close(deadlineMs: number): Promise<void>;
}

/** As grpc-go takes where nothing is said, and etcd's proxy says nothing. */
const CLIENT_MESSAGE_BYTES_MAX = 4 * 1024 * 1024;
const RECOVER_MS = 1000;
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

/** @throws UsageError, EnvironmentError for what it cannot be started with. */
export async function startGrpcProxy(options: GrpcProxyOptions, logger: Logger): Promise<GrpcProxy> {
  const opened: (() => unknown)[] = [];
  const close = async (): Promise<void> => {
    for (const each of opened.toReversed()) await each();
  };
  try {
    warnOfLowConnectionLimit(logger);
    const front = await openFront(options, logger);
    const clusterTls = openClusterTls(options, logger);
    const upstream = new Upstream({
      ...upstreamOptions(options, clusterTls),
      endpoints: await endpointsOf(options, logger),
      isSecure: hasClusterTls(options),
    });
    opened.push(() => upstream.close());
    const itself = openItself(options, front, clusterTls);
    if (itself !== undefined) {
      opened.push(() => itself.close());
      logger.info("create proxy client", { grpcProxyAdvertiseClientURL: options.advertiseClientUrl });
    }
    const registry = new Registry();
    const counts = createProxyCounts(registry);
    const metrics = createGrpcMetrics(registry, false, logger.named("grpcproxy"));
    const keys = new MemberKv({ upstream, isOrdered: options.isOrdered });
    if (options.isOrdered) await recoverOrder(keys, logger);
    const watch = new WatchProxy({ upstream, counts, logger: logger.named("grpcproxy/watch.go") });
    opened.push(() => watch.close());
    const { advertiseClientUrl: address, resolverPrefix } = options;
    const members: MembersOptions = { upstream, kv: keys, address, prefix: resolverPrefix, logger };
    const server = new GrpcServer({
      methods: createMethods({
        upstream,
        kv: new Kv(keys, counts),
        watch,
        listMembers: (request, call) => listMembers(members, request, call),
      }),
      limits: {
        receiveBytesMax: CLIENT_MESSAGE_BYTES_MAX,
        concurrentStreamsMax: options.concurrentStreamsMax || Number.POSITIVE_INFINITY,
      },
      keepalive: options.keepalive,
      fallback: undefined,
      metrics: metrics.ofMethod,
      logger,
    });
    const onRequest = createPages({
      upstream,
      itself,
      tls: clusterTls,
      isSecure: hasClusterTls(options),
      registry,
      logger,
    });
    const listeners = await openListeners(
      options,
      front,
      onRequest,
      (socket) => server.serve(socket),
      logger,
    );
    opened.push(() => Promise.all(listeners.map((listener) => listener.close(0))));
    const stops = startChores(options, upstream, keys, logger);
    logger.info("started gRPC proxy", { address: options.listenText });
    return {
      url: listeners[0]?.urls[0] ?? "",
      async close(deadlineMs) {
        await Promise.all(stops.map((stop) => stop()));
        watch.close();
        await Promise.all([
          server.close(deadlineMs),
          ...listeners.map((listener) => listener.close(deadlineMs)),
        ]);
        itself?.close();
        upstream.close();
      },
    };
  } catch (error) {
    await close();
    throw error;
  }
}

async function endpointsOf(options: GrpcProxyOptions, logger: Logger): Promise<readonly string[]> {
  const found = await srvEndpoints(options.srv, logger.named("etcdmain/util.go"));
  return found.length > 0 ? found.map(({ url }) => url) : options.endpoints;
}

function startChores(
  options: GrpcProxyOptions,
  upstream: Upstream,
  keys: KvCalls,
  logger: Logger,
): (() => unknown)[] {
  const stops: (() => unknown)[] = [];
  if (options.endpointsSyncMs > 0) {
    const timer = setInterval(() => void syncEndpoints(upstream, logger), options.endpointsSyncMs);
    stops.push(() => clearInterval(timer));
  }
  const { resolverPrefix: prefix, advertiseClientUrl: address, resolverTtlSeconds: ttlSeconds } = options;
  if (prefix !== "") {
    const registerLogger = logger.named("grpcproxy/register.go");
    const registration = new Registration({
      upstream,
      kv: keys,
      prefix,
      address,
      ttlSeconds,
      logger: registerLogger,
    });
    stops.push(() => registration.stop());
  }
  return stops;
}

/** What was seen before the start is not known any more: one read of now, and nothing goes back behind it. */
async function recoverOrder(keys: KvCalls, logger: Logger): Promise<void> {
  logger.info("waiting for linearized read from cluster to recover ordering");
  for (;;) {
    try {
      await keys.range(rpc.newRangeRequest({ key: bytesOfLatin1("_"), keysOnly: true }), ownCall(undefined));
      return;
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      logger.warn("ordering recovery failed, retrying in 1s", { error });
      await pause(RECOVER_MS);
    }
  }
}

async function openListeners(
  options: GrpcProxyOptions,
  front: ServerTls | undefined,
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
      plain: front === undefined,
      tls: front,
      onHttp2,
    }),
  ];
  logger.info("listening for gRPC proxy client requests", { address: options.listenText });
  const { metrics } = options;
  if (metrics === undefined) return listeners;
  try {
    const { address, isSecure, text } = metrics;
    const namedBy = `--metrics-addr ${text}`;
    const tls = isSecure ? front : undefined;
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

// ---- TLS

async function openFront(options: GrpcProxyOptions, logger: Logger): Promise<ServerTls | undefined> {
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
  const name = files && commonNameOf(certificateIn(certFile, readFileSync(certFile)));
  if (name) {
    throw new UsageError(
      `cert has non empty Common Name (${name}): ${certFile}; members would take every client without a token for that user`,
    );
  }
  return tls;
}

/** Any of the flags says that endpoints without a scheme have TLS. */
function hasClusterTls({ clusterTls }: GrpcProxyOptions): boolean {
  return clusterTls.certFile !== "" || clusterTls.trustedCaFile !== "" || clusterTls.skipVerification;
}

function upstreamOptions(
  options: GrpcProxyOptions,
  tls: ClientTls,
): Omit<ConstructorParameters<typeof Upstream>[0], "endpoints" | "isSecure"> {
  const { sendBytesMax, receiveBytesMax, permitWithoutStream } = options;
  return {
    tls,
    sendBytesMax,
    receiveBytesMax,
    keepaliveMs: options.dialKeepaliveMs,
    keepaliveTimeoutMs: options.dialKeepaliveTimeoutMs,
    permitWithoutStream,
  };
}

/** To itself, as a client: who has made its own certificate believes it. */
function openItself(
  options: GrpcProxyOptions,
  front: ServerTls | undefined,
  clusterTls: ClientTls,
): Upstream | undefined {
  const { advertiseClientUrl, listenTls } = options;
  if (advertiseClientUrl === "") return undefined;
  const common = upstreamOptions(options, clusterTls);
  if (front === undefined)
    return new Upstream({ ...common, endpoints: [advertiseClientUrl], isSecure: false });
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
  return new Upstream({ ...common, tls, endpoints: [advertiseClientUrl], isSecure: true });
}
