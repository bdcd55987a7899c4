/** `quorate serve`: starts the discovery service's registry, DNS and HTTP, and stops them in order. */

import { Access } from "#discovery/access/access.ts";
import { ClientAddresses } from "#discovery/access/client-address.ts";
import { OpenPolls } from "#discovery/access/open-polls.ts";
import { PublicUrls } from "#discovery/access/public-url.ts";
import {
  describeServeFlags,
  readServeOptions,
  SERVE_FLAGS,
  type ServeOptions,
} from "#discovery/config/serve-flags.ts";
import { DnsServer } from "#discovery/dns/server.ts";
import { createAccessLog } from "#discovery/http/access-log.ts";
import { createApp } from "#discovery/http/app.ts";
import { clientLimitReporter, createTokenRateLimiter } from "#discovery/http/limits.ts";
import { HttpServer } from "#discovery/http/server.ts";
import { type OpenedStore, openStore } from "#discovery/registry/open-store.ts";
import type { Discovery } from "#discovery/service/discovery-port.ts";
import { EventLog } from "#discovery/service/event-log.ts";
import { HttpMetrics } from "#discovery/service/metrics.ts";
import { createDiscovery } from "#discovery/service/service.ts";
import { createV3Service } from "#discovery/v3/service.ts";
import { saveCodeCache } from "#lib/code-cache.ts";
import { joinHostPort } from "#lib/host-port.ts";
import { DISCOVERY_LIMITS, SlowClientBudget } from "#lib/limits/slow-client-budget.ts";
import { batchedWrite } from "#lib/log/batched-write.ts";
import { createLogger, type Logger } from "#lib/log/logger.ts";
import { VERSION } from "#lib/version.ts";
import { openServerTls } from "#wire/pki/server-tls.ts";
import type { ServerTls } from "#wire/pki/tls.ts";
import type { Command } from "../support/command.ts";
import { stopSignal } from "../support/stop-signal.ts";
import { SystemdNotifier } from "../support/systemd-notify.ts";

/** The time that requests in flight get to finish at shutdown. */
const SHUTDOWN_DEADLINE_MS = 10_000;

/** A running service. */
export interface RunningService {
  /** The bound addresses, as URLs. */
  readonly httpAddresses: readonly string[];
  /** The bound addresses, as `HOST:PORT`. */
  readonly dnsAddresses: readonly string[];
  /** Finishes the requests in flight and closes everything. */
  close(): Promise<void>;
}

const HELP = `quorate serve: run the discovery service

Usage: quorate serve [FLAGS]
`;

export const serve: Command = {
  help: HELP,
  flags: SERVE_FLAGS,
  async run(argv, warnings) {
    const options = readServeOptions(argv, process.env);
    if (options === undefined) {
      process.stdout.write(`${HELP}\n${describeServeFlags()}\n`);
      return 0;
    }
    const logger = createLogger(options.logLevel, batchedWrite(process.stderr)).named("cli/serve");
    for (const warning of warnings) logger.warn(warning);
    // Handle signals before opening anything, so that a signal during start-up also stops the service gracefully.
    const stopping = stopSignal((second) => {
      logger.warn("received a second signal; exiting immediately", { signal: second });
      process.exit(1);
    });
    const serving = await startServing(options, logger);
    const systemd = new SystemdNotifier(process.env, logger);
    await systemd.notify("READY=1");
    saveCodeCache();
    const signal = await stopping;
    logger.info("stopping: finishing requests in flight", { signal, "deadline-ms": SHUTDOWN_DEADLINE_MS });
    await systemd.notify("STOPPING=1");
    await serving.close();
    logger.info("stopped");
    return 0;
  },
};

/**
 * Starts everything, or nothing.
 * @throws EnvironmentError for a folder, file, port or certificate that cannot be used.
 */
export async function startServing(options: ServeOptions, logger: Logger): Promise<RunningService> {
  // These are closed in reverse order.
  const opened: (() => Promise<void>)[] = [];
  const closeAll = async (): Promise<void> => {
    for (const close of opened.toReversed()) await close();
  };
  try {
    const tls =
      options.tls === undefined
        ? undefined
        : await openServerTls(
            { files: options.tls, trustedCaFile: options.tls.trustedCaFile, crlFile: options.tls.crlFile },
            logger.named("http/tls"),
          );
    const access = new Access(options.access, logger.named("discovery/access"), new EventLog(logger));
    const store = await openStore(options, logger);
    const discovery = await openDiscovery(options, store, logger);
    opened.push(() => discovery.close());
    const backups = await store.serveBackups?.();
    if (backups !== undefined) opened.push(() => backups.close());
    const budget = new SlowClientBudget(DISCOVERY_LIMITS, logger);
    const dns = await openDns(options, discovery, budget, logger);
    if (dns !== undefined) opened.push(() => dns.close());
    const metrics = new HttpMetrics(discovery, dns && (() => dns.stats));
    if (store.metrics !== undefined) metrics.include(store.metrics);
    const http = await openHttp(options, discovery, access, tls, dns, metrics, budget, logger);
    opened.push(() => http.close(SHUTDOWN_DEADLINE_MS));

    const dnsAddresses = (dns?.addresses ?? []).map(({ host, port }) => joinHostPort(host, port));
    logger.info("ready to serve discovery requests", {
      version: VERSION,
      "listen-http": http.addresses,
      "listen-dns": dnsAddresses,
      "dns-zones": dns === undefined ? [] : options.dnsZones,
      registry: store.location,
      try: `curl '${options.publicUrl ?? reachable(http.addresses[0] ?? "")}/new?size=3'`,
    });
    return { httpAddresses: http.addresses, dnsAddresses, close: closeAll };
  } catch (error) {
    await closeAll();
    throw error;
  }
}

async function openDiscovery(
  options: ServeOptions,
  { store }: OpenedStore,
  logger: Logger,
): Promise<Discovery> {
  return createDiscovery({
    store,
    maxSize: options.maxSize,
    tokenTtlMs: options.tokenTtlMs,
    reportTtlMs: options.reportTtlMs,
    gcIntervalMs: options.gcIntervalMs,
    registrationLimit: options.registrationLimit,
    storeWriteLimit: options.storeWriteLimit,
    allowedDomains: options.dnsAllowedDomains,
    logger: logger.named("discovery"),
  });
}

async function openDns(
  options: ServeOptions,
  discovery: Discovery,
  budget: SlowClientBudget,
  logger: Logger,
): Promise<DnsServer | undefined> {
  if (options.listenDns.length === 0) return undefined;
  return DnsServer.start({
    listen: options.listenDns,
    zones: options.dnsZones,
    allowedDomains: options.dnsAllowedDomains,
    clientPort: options.dnsClientPort,
    rateLimit: options.dnsRateLimit,
    udpThreads: options.dnsThreads,
    secondaries: options.dnsSecondaries,
    allowTransfer: options.dnsAllowTransfer,
    nameServers: options.dnsNameServers,
    nameServerAddresses: options.dnsNameServerAddresses,
    discovery,
    budget,
    logger: logger.named("dns"),
  });
}

async function openHttp(
  options: ServeOptions,
  discovery: Discovery,
  access: Access,
  tls: ServerTls | undefined,
  dns: DnsServer | undefined,
  metrics: HttpMetrics,
  budget: SlowClientBudget,
  logger: Logger,
): Promise<HttpServer> {
  const [first] = options.listenHttp;
  const clients = new ClientAddresses(options.trustProxy);
  const limiter = createTokenRateLimiter(options.rateLimit);
  const { allowCustomTokens, clientLimit } = options;
  const onClientLimit = clientLimitReporter(logger.named("http"), metrics, clientLimit);
  const polls = new OpenPolls(clientLimit, (client) => onClientLimit("polls", client));
  const urls = new PublicUrls(
    options.publicUrl,
    clients,
    `${first?.scheme ?? "http"}://${joinHostPort(first?.host ?? "127.0.0.1", first?.port ?? 0)}`,
  );
  const v3 = createV3Service({
    access,
    urls,
    logger: logger.named("grpc"),
    discovery,
    clients,
    limiter,
    metrics,
    allowCustomTokens,
    polls,
  });
  const app = createApp({
    services: {
      access,
      discovery,
      logger: logger.named("http"),
      metrics,
      clients,
      urls,
      limiter,
      polls,
      waitTimeoutMs: options.waitTimeoutMs,
      allowCustomTokens,
      tokenLimits: {
        needsKey: access.newKeys !== undefined,
        maxSize: options.maxSize,
        allowedDomains: options.dnsAllowedDomains,
        clientPort: options.dnsClientPort,
      },
      recordsOf: (cluster) => dns?.recordsOf(cluster) ?? [],
    },
    accessLog: options.logLevel === "debug" ? createAccessLog(logger.named("http"), clients) : undefined,
  });
  return HttpServer.start({
    budget,
    app,
    listen: options.listenHttp,
    tls,
    polls,
    clients,
    clientLimit,
    onClientLimit: (client) => onClientLimit("connections", client),
    v3,
    waitTimeoutMs: options.waitTimeoutMs,
    index: () => discovery.baseIndex,
    logger: logger.named("http"),
  });
}

/** Replaces a wildcard address with one that a local client can connect to. */
function reachable(url: string): string {
  return url.replace("//0.0.0.0:", "//127.0.0.1:").replace("//[::]:", "//127.0.0.1:");
}
