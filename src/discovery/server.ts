/** Assembles the discovery service: a registry, the service on top of it, and DNS, HTTP and gRPC in front. */

import { hash } from "node:crypto";
import type { Logger } from "pino";
import { formatDelegationRecords } from "#discovery-api/messages/about.ts";
import { DNS_TOKEN_TTL_SECONDS } from "#discovery-api/messages/protocol.ts";
import { formatBinarySize } from "#lib/bytes/binary-size.ts";
import { unwrapSuppressed } from "#lib/errors.ts";
import { joinHostPort } from "#lib/host-port.ts";
import { MemoryBudget } from "#lib/limits/memory-budget.ts";
import { MemoryGuard } from "#lib/limits/memory-guard.ts";
import { BlindSpot } from "#lib/log/blind-spot.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { VERSION } from "#lib/version.ts";
import { openServerTls } from "#net/pki/server-tls.ts";
import type { ServerTls } from "#net/pki/tls.ts";
import { Access } from "./access/access.ts";
import { ClientAddresses } from "./access/client-address.ts";
import { OpenPolls, RateLimit, RequestSlots } from "./access/client-limits.ts";
import { FollowPolicy } from "./access/follow-policy.ts";
import { PublicUrls } from "./access/public-url.ts";
import type { ManagedCertificate } from "./acme/managed-certificate.ts";
import { MEMORY_BYTES_MIN } from "./config/memory-plan.ts";
import type { ServeOptions } from "./config/serve-flags.ts";
import {
  chooseHsts,
  listCaaRecords,
  listServedZones,
  warnAboutNameServers,
  warnAboutSharedZones,
} from "./config/zones.ts";
import { createDnsMetrics, DnsServer } from "./dns/server.ts";
import { buildZones, type ZoneOptions } from "./dns/zone.ts";
import { formatZoneFile } from "./dns/zone-file.ts";
import { buildFirstCommand } from "./first-command.ts";
import { Follower } from "./follow/follower.ts";
import { createApp } from "./http/app.ts";
import type { ConsoleOptions, HttpServices } from "./http/context.ts";
import { createRedirectApp } from "./http/redirect-app.ts";
import { type HttpServer, startHttpServer } from "./http/server.ts";
import { checkLastStart, rememberStart } from "./last-start.ts";
import { openRegistry, restoreKeys } from "./registry/open-registry.ts";
import { isWithin } from "./rules/dns/domain-name.ts";
import { EventLog } from "./service/event-log.ts";
import { ServiceMetrics } from "./service/metrics.ts";
import type { ProtocolServices } from "./service/protocol-services.ts";
import { createDiscovery } from "./service/service.ts";
import { createV3Methods } from "./v3/service.ts";

/** The time that requests in flight get to finish at shutdown. */
export const SHUTDOWN_DEADLINE_MS = 10_000;

export interface RunningService {
  /** The bound addresses, as URLs. */
  readonly httpAddresses: readonly string[];
  /** The bound addresses, as `HOST:PORT`. */
  readonly dnsAddresses: readonly string[];
  /** Finishes the requests in flight and closes everything. */
  close(): Promise<void>;
}

interface StartOptions extends ConsoleOptions {
  /** Starts the memory guard. In a shared process, it would reset clients because of memory that other code uses. */
  readonly ownsProcess?: boolean;
}

/** The parts that exist before the first port is opened. */
interface Core
  extends Pick<ProtocolServices, "options" | "access" | "discovery" | "metrics" | "logger" | "follower"> {
  readonly tls: ServerTls | undefined;
  readonly certificate: ManagedCertificate | undefined;
  readonly budget: MemoryBudget;
}

/**
 * Starts the service. If any part fails to start, the parts that have started are closed again.
 * @throws EnvironmentError for a folder, file, port or certificate that cannot be used.
 */
export async function startServing(
  options: ServeOptions,
  logger: Logger,
  { ownsProcess = false, ...consoleOptions }: StartOptions = {},
): Promise<RunningService> {
  const parts = new AsyncDisposableStack();
  const close = (): Promise<void> =>
    parts.disposeAsync().catch((error: unknown) => Promise.reject(unwrapSuppressed(error)));
  try {
    const fileTls =
      options.tls &&
      openServerTls({ ...options.tls, files: options.tls }, logger.child({ caller: "net/pki" }));
    const lacksAdminKey = restoreKeys(options, logger);

    const zones = options.listenDns.length === 0 ? [] : buildZones(getZoneSettings(options));
    const store = await openRegistry(options, logger, hashZoneSettings(options));
    const discovery = await createDiscovery({
      ...options,
      registry: store.registry,
      allowedDomains: options.dnsAllowedDomains,
      zones: zones.map(({ name }) => name),
      reservedNames: new Set(zones.flatMap(({ taken }) => [...taken])),
      logger: logger.child({ caller: "discovery" }),
    });
    parts.defer(() => discovery.close());
    await checkLastStart(options, store.registry, discovery.tokens, lacksAdminKey);
    if (lacksAdminKey)
      logger.warn(
        { file: options.access.adminKeyFile },
        "the registry exists but its admin key does not, so a new key is generated; " +
          "to keep using an earlier key, put it in this file",
      );
    const keyEvents = new EventLog(logger);
    const access = new Access(options.access, logger.child({ caller: "discovery/access" }), keyEvents);
    discovery.activity.include(() => keyEvents.counts);
    const follower =
      options.follow &&
      new Follower({
        discovery,
        registry: store.registry,
        policy: new FollowPolicy(options.follow),
        logger: logger.child({ caller: "discovery/follow" }),
      });
    parts.defer(() => follower?.close());
    discovery.observed.start(follower);
    const backups = await store.serveBackups?.();
    if (backups !== undefined) parts.defer(() => backups.close());

    const metrics = new ServiceMetrics(discovery);
    if (follower !== undefined) metrics.include(follower.failures.metrics);
    if (store.metrics !== undefined) metrics.include(store.metrics);
    // Open the certificate after the registry, whose lock on the data directory also protects the certificate's files.
    const certificate = await openCertificate(options, logger);
    if (certificate !== undefined) metrics.include(certificate.metrics);
    if (options.memory.limitBytes < MEMORY_BYTES_MIN)
      logger.warn(
        `the service has only ${formatBinarySize(options.memory.limitBytes)} of memory, and can exceed that under load; ` +
          `allow it at least ${formatBinarySize(MEMORY_BYTES_MIN)}, or 512 MiB if it is public`,
      );
    const budget = new MemoryBudget(options.memory.clients, logger);
    const evictions = metrics.trackMemory(options.memory, budget);
    budget.onEvicted = (ip) => {
      evictions.inc();
      discovery.storage.countRejection(ip, "memory-limit");
    };
    const tls = fileTls ?? certificate;
    const core: Core = { options, tls, certificate, access, discovery, follower, metrics, budget, logger };
    const guard = ownsProcess ? startGuard(core) : undefined;
    parts.defer(() => guard?.close());

    const dns = options.listenDns.length === 0 ? undefined : await startDns(core);
    if (dns !== undefined) parts.defer(() => dns.close());
    const http = await startHttpAndGrpc(core, dns, { ...consoleOptions, frontEnds: store.frontEnds });
    parts.defer(() => http.close(SHUTDOWN_DEADLINE_MS));

    await rememberStart(options, store.registry, logger);

    const dnsAddresses = (dns?.addresses ?? []).map(({ host, port }) => joinHostPort(host, port));
    logger.info(
      {
        version: VERSION,
        "listen-http": http.addresses,
        "listen-dns": dnsAddresses,
        "dns-zones": dns === undefined ? [] : options.dnsZones,
        registry: store.location,
        "admin-key-file": access.adminKeys && options.access.adminKeyFile,
        "memory-limit": formatBinarySize(options.memory.limitBytes),
        "memory-budget": formatBinarySize(options.memory.budgetBytes),
        try: buildFirstCommand(options, http.addresses[0] ?? "").command,
      },
      MSG.serviceReady,
    );
    warnAboutNameServers(options, logger);
    warnAboutSharedZones(options, logger);
    if (options.publicHost !== undefined) logPublicNotices(options.publicHost, options, logger);
    if (certificate !== undefined) parts.defer(() => certificate.close());
    certificate?.start();
    return { httpAddresses: http.addresses, dnsAddresses, close };
  } catch (error) {
    await close();
    throw error;
  }
}

function startGuard({ options, budget, metrics, logger }: Core): MemoryGuard {
  return new MemoryGuard({
    limits: options.memory.guard,
    connections: budget.accounts,
    blindSpot: new BlindSpot(logger),
    onReset(network, { heapBytes, residentBytes }) {
      metrics.guardResets.inc({ of: network === undefined ? "all" : "network" });
      logger.error(
        {
          network: network ?? "all",
          heap: formatBinarySize(heapBytes),
          resident: formatBinarySize(residentBytes),
        },
        "the memory guard reset connections because memory was running out; please report this as a bug",
      );
    },
  });
}

async function openCertificate(
  { acme, data }: ServeOptions,
  logger: Logger,
): Promise<ManagedCertificate | undefined> {
  if (acme === undefined) return undefined;
  // The ACME library is slow to load.
  const module = await import("./acme/managed-certificate.ts");
  return new module.ManagedCertificate(acme, data, logger.child({ caller: "discovery/acme" }));
}

/** Returns the settings that the zones' records depend on. */
function getZoneSettings(options: ServeOptions): ZoneOptions & { readonly clientPort: number | undefined } {
  return {
    zones: options.dnsZones,
    allowedDomains: options.dnsAllowedDomains,
    clientPort: options.clientPort,
    nameServers: options.dnsNameServers,
    nameServerAddresses: options.dnsNameServerAddresses,
    caaRecords: listCaaRecords(options),
    contact: options.contact,
    hasSecondaries: options.hasDnsSecondaries,
  };
}

/** Returns undefined without secondaries. The hash includes the version, because another one may build other records. */
function hashZoneSettings(options: ServeOptions): string | undefined {
  if (!options.hasDnsSecondaries) return undefined;
  return hash("sha256", JSON.stringify([VERSION, DNS_TOKEN_TTL_SECONDS, getZoneSettings(options)]));
}

async function startDns({ options, discovery, follower, metrics, budget, logger }: Core): Promise<DnsServer> {
  const dns = await DnsServer.start({
    listen: options.listenDns,
    skipsUnusable: options.skipsUnusableDns,
    ...getZoneSettings(options),
    rateLimit: options.dnsRateLimit,
    secondaries: options.dnsSecondaries,
    allowTransfer: options.dnsAllowTransfer,
    tokens: discovery.tokens,
    onRead: follower && ((token) => follower.noteRead(token)),
    budget,
    cacheBytes: options.memory.dnsCacheBytes,
    logger: logger.child({ caller: "discovery/dns" }),
  });
  metrics.include(createDnsMetrics(dns));
  discovery.activity.include(() => ({ queries: dns.stats.udpQueries + dns.stats.tcpQueries }));
  return dns;
}

/** Starts HTTP and gRPC, which share their ports and their limits. */
async function startHttpAndGrpc(
  core: Core,
  dns: DnsServer | undefined,
  forConsole: ConsoleOptions & Pick<HttpServices, "frontEnds">,
): Promise<HttpServer> {
  const { options, tls, discovery, metrics, budget } = core;
  const { listenHttp, clientLimit } = options;
  const logger = core.logger.child({ caller: "discovery/http" });
  const clients = new ClientAddresses(options.trustProxy);
  const rateLimit = new RateLimit(options.rateLimit);
  rateLimit.onRejected = (ip) => discovery.storage.countRejection(ip, "rate-limit");
  let overClientLimit = 0;
  const onClientLimit = (of: "connections" | "polls", ip: string): void => {
    overClientLimit++;
    discovery.storage.countRejection(ip, "client-limit");
    metrics.clientLimitRejections.inc({ of });
  };
  discovery.activity.include(() => ({ refused: rateLimit.rejectedCount + overClientLimit }));
  const polls = new OpenPolls(clientLimit, (ip) => onClientLimit("polls", ip));
  const slots = new RequestSlots(options.memory.slots);
  metrics.trackSlots(slots);
  const { scheme = "http", host = "127.0.0.1", port = 0 } = listenHttp[0] ?? {};
  const urls = new PublicUrls(options.publicUrl, clients, `${scheme}://${joinHostPort(host, port)}`);
  const services: ProtocolServices = {
    ...core,
    logger,
    clients,
    polls,
    slots,
    urls,
    rateLimit,
    dns,
    formatZoneFile,
  };
  const server = await startHttpServer({
    app: createApp({ ...services, ...forConsole, tls, certificate: core.certificate }),
    redirectApp: options.redirectsHttp
      ? createRedirectApp(options.publicUrl ?? `https://${options.publicHost}`, core.certificate)
      : undefined,
    hsts: chooseHsts(options),
    grpcMethods: createV3Methods({ ...services, logger: core.logger.child({ caller: "discovery/v3" }) }),
    listen: listenHttp,
    tls,
    budget,
    clients,
    clientLimit,
    onClientLimit,
    waitTimeoutMs: options.waitTimeoutMs,
    index: () => discovery.tokens.baseIndex,
    logger,
  });
  return {
    addresses: server.addresses,
    close(deadlineMs) {
      polls.endAll();
      return server.close(deadlineMs);
    },
  };
}

/** Logs, at each start, what the operator of a public service still has to set up. */
function logPublicNotices(host: string, options: ServeOptions, logger: Logger): void {
  if (options.etcd !== undefined && (options.acme !== undefined || options.access.generatesAdminKey))
    logger.warn(
      "the certificate and a generated admin key belong to this front end alone; with several, " +
        "use --admin-key, and --cert-file or a load balancer",
    );
  if (options.contact === undefined)
    logger.warn(
      "users cannot reach the operator, and security.txt is missing; set --contact to an email address",
    );
  if (options.listenDns.length === 0) return;
  // Assume that the host's parent is the registered domain. Knowing for sure would need the public suffix list.
  const domain = host.replace(/^[^.]+\.(?=.+\.)/, "");
  const zone = options.dnsZones.find((each) => isWithin(each, domain));
  // This is a note rather than a warning, because it applies to the default zone, and no setting shows whether the
  // operator has considered it.
  const note =
    zone &&
    `If ${domain} has websites, first set --dns-zone to a zone in another domain.\n` +
      `Anybody can choose where the names in ${zone} point, and so could read and set the cookies of ${domain} in browsers that HSTS does not cover.`;
  logger.info({ records: listServedZones(options).flatMap(formatDelegationRecords), note }, MSG.delegateDns);
}
