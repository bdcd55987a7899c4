/** The DNS server: UDP and TCP on every listen address, zone transfers and NOTIFY. */

import { networkInterfaces } from "node:os";
import { must } from "#lib/assert.ts";
import { EnvironmentError, getErrorMessage, hasCode } from "#lib/errors.ts";
import { type HostPort, joinHostPort } from "#lib/host-port.ts";
import { FairPool } from "#lib/limits/fair-pool.ts";
import type { SlowClientBudget } from "#lib/limits/slow-client-budget.ts";
import { logBug } from "#lib/log/log-bug.ts";
import { MSG } from "#lib/log/log-messages.ts";
import type { Logger } from "#lib/log/logger.ts";
import { createThrottledLog } from "#lib/log/throttled-log.ts";
import { Networks } from "#lib/networks.ts";
import { isUpgraded } from "#lib/start-thread.ts";
import { divideConnectionLimit } from "#wire/server/connection-limit.ts";
import { isOutage } from "../registry/store.ts";
import type { TokenCluster } from "../rules/cluster.ts";
import type { RRset } from "../rules/dns-records.ts";
import { isWithin } from "../rules/domain-name.ts";
import { isLoopbackAddress } from "../rules/peer-url.ts";
import { createScopes } from "./answer-cache.ts";
import { bindTcp, probeUdp, resolveListenHost } from "./bind.ts";
import { encodeNotify, Notifier, type NotifyOptions } from "./notify.ts";
import { createRateTable } from "./rate-limit.ts";
import {
  createRandomSeed,
  Responder,
  type ResponderOptions,
  type ResponderSettings,
  type ResponderStats,
} from "./responder.ts";
import { TCP_LIMITS, type TcpConnections, type TcpHandler, TcpServer } from "./server-tcp.ts";
import {
  buildServfail,
  createStats,
  type Respond,
  STAT,
  serveUdp,
  type UdpService,
  withServfailOnError,
  withUdpLane,
} from "./serving.ts";
import { ZoneTransfers } from "./transfer.ts";
import { CAN_SHARE_PORTS, startUdpThreads } from "./udp-threads.ts";
import type { Zone } from "./zone.ts";

export interface DnsOptions extends Omit<ResponderOptions, "scopes"> {
  /** Each address serves UDP and TCP. Port 0 picks a port that is free for both. */
  readonly listen: readonly HostPort[];
  /** Skips an address that is in use or not ready, with a warning, as long as another address works. */
  readonly skipsUnusable?: boolean;
  /** UDP replies per second for each client network (IPv4 /24, IPv6 /48). 0 disables the limit. */
  readonly rateLimit: number;
  /** The number of UDP threads, capped at 1 without SO_REUSEPORT. 0 serves UDP on the main thread. */
  readonly udpThreads: number;
  /** Bytes that are buffered for TCP clients count against this budget. */
  readonly budget?: SlowClientBudget;
  /** IP addresses and ports. They get a NOTIFY for every change, and may transfer the zones. */
  readonly secondaries: readonly HostPort[];
  /** Networks (`10.0.0.0/8`, `2001:db8::/32`, or single addresses) that may transfer the zones as well. */
  readonly allowTransfer: readonly string[];
  readonly logger: Logger;
}

/** Counters and gauges for `/metrics`. */
export interface DnsStats {
  readonly udpQueries: number;
  readonly tcpQueries: number;
  /** UDP queries that got a truncated reply because of the rate limit. */
  readonly rateLimited: number;
  readonly transfers: number;
  readonly tcpConnections: number;
  readonly cache: ResponderStats;
}

/** How long shutdown waits for pending queries and slow TCP clients. */
const CLOSE_GRACE_MS = 2_000;
/** The number of attempts for port 0. A port that is free for UDP may be in use for TCP. */
const FREE_PORT_TRIES = 20;

export class DnsServer {
  readonly #options: DnsOptions;
  readonly #logger: Logger;
  readonly #settings: ResponderSettings;
  readonly #responder: Responder;
  readonly #respond: Respond;
  readonly #transfers: ZoneTransfers;
  readonly #bound: BoundAddress[] = [];
  readonly #logFailure = createThrottledLog((msg, fields) => this.#logger.error(msg, fields));
  #udp: UdpService | undefined;
  #stopNotifying: (() => void) | undefined;
  #tcpQueries = 0;

  /**
   * @throws EnvironmentError if an address is in use or not permitted.
   * @throws UsageError for an invalid zone, name or network.
   */
  static async start(options: DnsOptions): Promise<DnsServer> {
    const server = new DnsServer(options);
    try {
      await server.#listen();
      server.#startNotifying();
      return server;
    } catch (error) {
      await server.close();
      throw error;
    }
  }

  constructor(options: DnsOptions) {
    const { zones, allowedDomains, clientPort, nameServers, nameServerAddresses, caaRecords = [] } = options;
    const scopes = createScopes(createRandomSeed());
    this.#options = options;
    this.#logger = options.logger.named("discovery/dns/server");
    this.#settings = {
      zones,
      allowedDomains,
      clientPort,
      nameServers,
      nameServerAddresses,
      caaRecords,
      contact: options.contact,
      hasSecondaries: options.hasSecondaries,
      scopes,
    };
    this.#responder = new Responder({ ...this.#settings, discovery: options.discovery });
    this.#respond = withServfailOnError(this.#responder, this.#onError);
    this.#transfers = new ZoneTransfers({
      responder: this.#responder,
      allowed: new Networks([...options.allowTransfer, ...options.secondaries.map(({ host }) => host)]),
      logger: options.logger.named("discovery/dns/transfer"),
    });
  }

  /** The bound addresses, in the order of `listen`. */
  get addresses(): readonly HostPort[] {
    return this.#bound.map(({ host, port }) => ({ host, port }));
  }

  get stats(): DnsStats {
    const threads = this.#udp?.stats ?? [];
    const udp = (stat: number): number => threads.reduce((sum, stats) => sum + (stats[stat] ?? 0), 0);
    const { hits, misses, bytes } = this.#responder.stats;
    return {
      udpQueries: udp(STAT.queries),
      tcpQueries: this.#tcpQueries,
      rateLimited: udp(STAT.rateLimited),
      transfers: this.#transfers.completed,
      tcpConnections: this.#bound.reduce((sum, { tcp }) => sum + tcp.connections, 0),
      cache: {
        hits: hits + udp(STAT.hits),
        misses: misses + udp(STAT.misses),
        bytes: bytes + udp(STAT.bytes),
      },
    };
  }

  listRecords(cluster: TokenCluster): readonly RRset[] {
    return this.#responder.listRecords(cluster);
  }

  getDomain(cluster: TokenCluster): string | undefined {
    return this.#responder.getDomain(cluster);
  }

  /** Finishes pending queries and closes all sockets. */
  async close(): Promise<void> {
    this.#stopNotifying?.();
    await this.#udp?.close();
    await Promise.all(this.#bound.map(({ tcp }) => tcp.close(CLOSE_GRACE_MS)));
    this.#responder.close();
  }

  async #listen(): Promise<void> {
    const { budget, rateLimit, udpThreads, discovery, zones } = this.#options;
    const onError = this.#onError;
    const connectionsMax = Math.min(TCP_LIMITS.connectionsMax, divideConnectionLimit().side);
    const limits = { ...TCP_LIMITS, connectionsMax, budget };
    const byClient: TcpConnections = new FairPool();
    const open = (): TcpServer => new TcpServer(this.#answerTcp, onError, limits, byClient);
    await this.#bindAll(open);
    // A later error, such as running out of file descriptors, affects one client and must not stop the server.
    for (const { tcp } of this.#bound) tcp.server.on("error", onError);

    const rate = { perSecond: rateLimit, table: createRateTable(createRandomSeed()) };
    const udp = { listen: this.addresses, rate, closeGraceMs: CLOSE_GRACE_MS };
    const threads = CAN_SHARE_PORTS ? udpThreads : Math.min(udpThreads, 1);
    this.#udp =
      threads > 0 && !isUpgraded()
        ? await startUdpThreads({ threads, udp, settings: this.#settings, discovery, onError })
        : await serveUdp(udp, withUdpLane(this.#respond), createStats(), onError);

    for (const { host, port } of this.#bound)
      this.#logger.info(MSG.servingDns, { address: joinHostPort(host, port), zones });
    warnAboutWildcards(this.#bound, this.#logger);
    if (rateLimit === 0 && !this.#bound.every(({ host }) => isLoopbackAddress(host)))
      this.#logger.warn(
        "DNS responses are not rate limited; set --dns-rate-limit if untrusted networks can reach this server",
      );
  }

  async #bindAll(open: () => TcpServer): Promise<void> {
    const { listen, skipsUnusable = false } = this.#options;
    const skipped = new Map<HostPort, unknown>();
    for (const endpoint of listen) {
      try {
        this.#bound.push(...(await listenTcp(endpoint, open)));
      } catch (error) {
        const isUnusable = hasCode(error, "port_taken") || hasCode(error, "address_absent");
        if (!skipsUnusable || !isUnusable) throw error;
        skipped.set(endpoint, error);
      }
    }
    for (const [{ host, port }, error] of skipped) {
      if (this.#bound.length === 0) throw error;
      this.#logger.warn(
        "cannot serve DNS on one address; if resolvers need it, restart the service once the address is usable",
        {
          address: joinHostPort(host, port),
          // The kernel lists an IPv6 address during duplicate address detection, but it cannot be bound yet.
          error: hasCode(error, "address_absent")
            ? "the address is tentative or was removed"
            : getErrorMessage(error),
        },
      );
    }
  }

  /** Notifies secondaries of all zones now, and later of the zones affected by each change. */
  #startNotifying(): void {
    const { secondaries, discovery, logger } = this.#options;
    const responder = this.#responder;
    const options: NotifyOptions = {
      sources: this.#bound.map(({ host }) => host),
      write: (name, id) => {
        const zone = must(responder.findZoneByName(name), () => `NOTIFY for the unknown zone ${name}`);
        return encodeNotify(name, responder.getSoa(zone), id);
      },
      logger: logger.named("discovery/dns/notify"),
    };
    const notifiers = secondaries.map((secondary) => new Notifier(secondary, options));
    const notify = (zones: readonly Zone[]): void => {
      for (const notifier of notifiers) notifier.notifyZones(zones.map(({ name }) => name));
    };
    notify(responder.zones);
    const unsubscribe = discovery.onChange(
      ({ before, after }) => {
        const domain = (after ?? before)?.domain ?? "";
        notify(responder.zones.filter((zone) => zone.holdsTokens || isWithin(domain, zone.name)));
      },
      { onReset: () => notify(responder.zones) },
    );
    this.#stopNotifying = () => {
      unsubscribe();
      for (const notifier of notifiers) notifier.close();
    };
  }

  readonly #answerTcp: TcpHandler = (query, from) => {
    this.#tcpQueries++;
    try {
      return this.#transfers.answer(query, from) ?? this.#respond(query, "tcp", from);
    } catch (error) {
      this.#onError(error);
      return buildServfail(query);
    }
  };

  readonly #onError = (error: unknown): void => {
    if (isOutage(error)) return;
    const isExpected = error instanceof EnvironmentError || (error instanceof Error && "syscall" in error);
    if (isExpected) this.#logFailure("failed to answer DNS queries", { error });
    else logBug(this.#logger, "DNS query", error);
  };
}

interface BoundAddress extends HostPort {
  readonly tcp: TcpServer;
}

/** Listens on every address of one `--listen-dns` value, at a port that is also free for UDP. */
async function listenTcp(endpoint: HostPort, open: () => TcpServer): Promise<readonly BoundAddress[]> {
  const addresses = await resolveListenHost(endpoint.host);
  const bound: BoundAddress[] = [];
  let missing: unknown;
  for (const host of addresses) {
    try {
      bound.push(await listenTcpOn(host, endpoint.port, open));
    } catch (error) {
      // A name may resolve to an address family that this machine lacks.
      const absent = hasCode(error, "address_absent");
      if (absent && addresses.length > 1) {
        missing = error;
        continue;
      }
      await Promise.all(bound.map(({ tcp }) => tcp.close(0)));
      throw error;
    }
  }
  if (bound.length === 0) throw missing;
  return bound;
}

async function listenTcpOn(host: string, wanted: number, open: () => TcpServer): Promise<BoundAddress> {
  for (let tries = 1; ; tries++) {
    const port = await probeUdp(host, wanted);
    const tcp = open();
    try {
      await bindTcp(tcp.server, host, port);
      return { host, port, tcp };
    } catch (error) {
      await tcp.close(0);
      if (wanted !== 0 || tries === FREE_PORT_TRIES || !hasCode(error, "port_taken")) throw error;
    }
  }
}

/** On a wildcard address the kernel picks a reply's source address, and resolvers drop replies from the wrong one. */
function warnAboutWildcards(bound: readonly HostPort[], logger: Logger): void {
  for (const { host, port } of bound) {
    if (host !== "0.0.0.0" && host !== "::") continue;
    const family = host === "::" ? "IPv6" : "IPv4";
    const own = Object.values(networkInterfaces())
      .flatMap((addresses) => addresses ?? [])
      .filter((each) => each.family === family && !each.internal && !each.address.startsWith("fe80:"))
      .map(({ address }) => joinHostPort(address, port));
    if (own.length < 2) continue;
    logger.warn(
      "this machine has several addresses, and UDP responses may come from the wrong one; list each address in --listen-dns",
      { instead: own.map((address) => `--listen-dns ${address}`).join(" ") },
    );
  }
}
