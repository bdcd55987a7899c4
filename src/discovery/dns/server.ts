/** The DNS server: UDP and TCP on every listen address, zone transfers and NOTIFY. */

import type { Socket } from "node:dgram";
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { isIPv6, type Server } from "node:net";
import { networkInterfaces } from "node:os";
import { Registry as MetricRegistry } from "@prometheus-io/client";
import type { Logger } from "pino";
import { must } from "#lib/assert.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import {
  EnvironmentError,
  getErrorCode,
  getErrorMessage,
  hasCode,
  type Problem,
  toProblem,
} from "#lib/errors.ts";
import { type HostPort, joinHostPort } from "#lib/host-port.ts";
import { FairPool } from "#lib/limits/fair-pool.ts";
import type { MemoryBudget } from "#lib/limits/memory-budget.ts";
import { isLoopbackHost, isWildcardHost } from "#lib/local-host.ts";
import { logBug } from "#lib/log/log-bug.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { createThrottledLog } from "#lib/log/throttled-log.ts";
import { Metrics } from "#lib/metrics.ts";
import { Networks } from "#lib/networks.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { divideConnectionLimit } from "#net/server/connection-limit.ts";
import { describePortInUse } from "#net/server/port-in-use.ts";
import { isOutage } from "../registry/store.ts";
import type { TokenCluster } from "../rules/cluster.ts";
import type { ClientName, RRset } from "../rules/dns/dns-records.ts";
import { isWithin } from "../rules/dns/domain-name.ts";
import { encodeNotify, Notifier, type NotifyOptions } from "./notify.ts";
import { RCODE, TYPE } from "./protocol.ts";
import { readQueryHead } from "./query.ts";
import { buildEmptyReply, type DnsReply } from "./reply.ts";
import { Responder, type ResponderOptions, type ResponderStats } from "./responder.ts";
import { TCP_LIMITS, type TcpConnections, type TcpHandler, TcpServer } from "./server-tcp.ts";
import { type UdpHandler, UdpQueries, UdpServer } from "./server-udp.ts";
import { type TransferOptions, ZoneTransfers } from "./transfer.ts";
import type { Zone } from "./zone.ts";

export interface DnsOptions extends ResponderOptions {
  readonly tokens: ResponderOptions["tokens"] & TransferOptions["tokens"];
  /** Each address serves UDP and TCP. Port 0 picks a port that is free for both. */
  readonly listen: readonly HostPort[];
  /** Skips an address that is in use or not ready, with a warning, as long as another address works. */
  readonly skipsUnusable?: boolean;
  /** UDP replies per second for each client network (IPv4 /24, IPv6 /48). 0 disables the limit. */
  readonly rateLimit: number;
  /** Bytes that are buffered for TCP clients count against this budget. */
  readonly budget?: MemoryBudget;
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
  readonly transfers: ZoneTransfers["completed"];
  readonly omittedTokens: number;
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
  readonly #responder: Responder;
  readonly #udpQueries: UdpQueries;
  readonly #transfers: ZoneTransfers;
  readonly #bound: BoundAddress[] = [];
  readonly #logFailure = createThrottledLog((fields, msg) => this.#logger.error(fields, msg));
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
    this.#options = options;
    this.#logger = options.logger.child({ caller: "discovery/dns/server" });
    this.#responder = new Responder(options);
    this.#udpQueries = new UdpQueries(this.#responder, options.rateLimit);
    this.#transfers = new ZoneTransfers({
      responder: this.#responder,
      tokens: options.tokens,
      allowed: new Networks([...options.allowTransfer, ...options.secondaries.map(({ host }) => host)]),
      logger: options.logger.child({ caller: "discovery/dns/transfer" }),
    });
  }

  /** The bound addresses, in the order of `listen`. */
  get addresses(): readonly HostPort[] {
    return this.#bound.map(({ host, port }) => ({ host, port }));
  }

  get stats(): DnsStats {
    return {
      udpQueries: this.#udpQueries.stats.received,
      tcpQueries: this.#tcpQueries,
      rateLimited: this.#udpQueries.stats.rateLimited,
      transfers: this.#transfers.completed,
      omittedTokens: this.#transfers.omittedTokens,
      tcpConnections: this.#bound.reduce((sum, { tcp }) => sum + tcp.connections, 0),
      cache: this.#responder.stats,
    };
  }

  getClientName(cluster: TokenCluster): ClientName | undefined {
    return this.#responder.getClientName(cluster);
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
    await Promise.all(this.#bound.map((sockets) => closeSockets(sockets, CLOSE_GRACE_MS)));
    this.#responder.close();
  }

  async #listen(): Promise<void> {
    const { budget, rateLimit, zones } = this.#options;
    const onError = this.#onError;
    const limits = { ...TCP_LIMITS, connectionsMax: divideConnectionLimit().side, budget };
    const byClient: TcpConnections = new FairPool();
    await this.#bindAll((host) => ({
      udp: new UdpServer(host, this.#answerUdp),
      tcp: new TcpServer(this.#answerTcp, onError, limits, byClient),
    }));
    // A later error, such as running out of file descriptors, affects one client and must not stop the server.
    for (const { udp, tcp } of this.#bound) {
      udp.socket.on("error", onError);
      tcp.server.on("error", onError);
    }

    for (const { host, port } of this.#bound)
      this.#logger.info({ address: joinHostPort(host, port), zones }, MSG.servingDns);
    warnAboutWildcards(this.#bound, this.#logger);
    if (rateLimit === 0 && !this.#bound.every(({ host }) => isLoopbackHost(host)))
      this.#logger.warn(
        "DNS responses are not rate limited; set --dns-rate-limit if untrusted networks can reach this server",
      );
  }

  /** Extends each wildcard address to the other family, unless the machine lacks that family or its port is in use. */
  async #bindOtherFamilies(open: OpenSockets): Promise<void> {
    const wildcards = this.#bound.filter(({ host }) => isWildcardHost(host));
    for (const { host, port } of wildcards) {
      try {
        this.#bound.push(await listenOn(host === "::" ? "0.0.0.0" : "::", port, open));
      } catch (error) {
        if (!(error instanceof EnvironmentError)) throw error;
      }
    }
  }

  async #bindAll(open: OpenSockets): Promise<void> {
    const { listen, skipsUnusable = false } = this.#options;
    const skipped = new Map<HostPort, unknown>();
    for (const endpoint of listen) {
      try {
        this.#bound.push(...(await listenOnAll(endpoint, open)));
      } catch (error) {
        // `::` also stands for every IPv4 address, which is all that a kernel without IPv6 has.
        if (endpoint.host === "::" && hasCode(error, "address_absent")) {
          const listsIpv4 = listen.some(({ host, port }) => host !== "::" && port === endpoint.port);
          if (!listsIpv4) this.#bound.push(await listenOn("0.0.0.0", endpoint.port, open));
          continue;
        }
        const isUnusable = hasCode(error, "port_taken") || hasCode(error, "address_absent");
        if (!skipsUnusable || !isUnusable) throw error;
        skipped.set(endpoint, error);
      }
    }
    await this.#bindOtherFamilies(open);
    for (const [{ host, port }, error] of skipped) {
      if (this.#bound.length === 0) throw error;
      this.#logger.warn(
        {
          address: joinHostPort(host, port),
          // The kernel lists an IPv6 address during duplicate address detection, but it cannot be bound yet.
          error: hasCode(error, "address_absent")
            ? "the address is tentative or was removed"
            : getErrorMessage(error),
        },
        "cannot serve DNS on one address; if resolvers need it, restart the service once the address is usable",
      );
    }
  }

  /** Notifies secondaries of all zones now, and later of the zones affected by each change. */
  #startNotifying(): void {
    const { secondaries, tokens, logger } = this.#options;
    const responder = this.#responder;
    const options: NotifyOptions = {
      sources: this.#bound.map(({ host }) => host),
      write: (name, id) => {
        const zone = must(responder.findZoneByName(name), () => `NOTIFY for the unknown zone ${name}`);
        return encodeNotify(name, responder.getSoa(zone), id);
      },
      logger: logger.child({ caller: "discovery/dns/notify" }),
    };
    const notifiers = secondaries.map((secondary) => new Notifier(secondary, options));
    const notify = (zones: readonly Zone[]): void => {
      for (const notifier of notifiers) notifier.notifyZones(zones.map(({ name }) => name));
    };
    notify(responder.zones);
    const unsubscribe = tokens.onChange(
      ({ before, after }) => {
        const domain = (after ?? before)?.settings.domain ?? "";
        notify(responder.zones.filter((zone) => zone.holdsTokens || isWithin(domain, zone.name)));
      },
      { onReset: () => notify(responder.zones), onIndexRaised: () => notify(responder.zones) },
    );
    this.#stopNotifying = () => {
      unsubscribe();
      for (const notifier of notifiers) notifier.close();
    };
  }

  readonly #answerUdp: UdpHandler = (message, from) =>
    this.#answerOrFail(message, () => this.#udpQueries.answer(message, from));

  readonly #answerTcp: TcpHandler = (message, from, lane) => {
    this.#tcpQueries++;
    return this.#answerOrFail(message, () => {
      // Check the type first, so that a query with a cached answer is not decoded.
      const type = readQueryHead(message)?.type;
      const transfer =
        type === TYPE.AXFR || type === TYPE.IXFR ? this.#transfers.answer(message, from) : undefined;
      return transfer ?? this.#responder.respond(message, "tcp", from, lane);
    });
  };

  /** Replies with SERVFAIL if `answer` throws or rejects. */
  #answerOrFail<T>(message: Buffer, answer: () => T | Promise<DnsReply>): T | DnsReply | Promise<DnsReply> {
    try {
      const reply = answer();
      return reply instanceof Promise ? reply.catch((error: unknown) => this.#fail(message, error)) : reply;
    } catch (error) {
      return this.#fail(message, error);
    }
  }

  #fail(message: Buffer, error: unknown): DnsReply {
    this.#onError(error);
    const query = readQueryHead(message);
    return query && buildEmptyReply(query, message, RCODE.SERVFAIL);
  }

  readonly #onError = (error: unknown): void => {
    if (isOutage(error)) return;
    const isExpected = error instanceof EnvironmentError || (error instanceof Error && "syscall" in error);
    if (isExpected) this.#logFailure({ error }, "failed to answer DNS queries");
    else logBug(this.#logger, "DNS query", error);
  };
}

/** Creates the Prometheus metrics. Each scrape reads them from the server's statistics. */
export function createDnsMetrics(dns: Pick<DnsServer, "stats">): MetricRegistry {
  const registry = new MetricRegistry();
  const metrics = new Metrics(registry);
  const addCounter = (name: string, help: string, label: string, read: () => Record<string, number>): void =>
    metrics.computedCounter(name, help, () => Object.entries(read()), [label]);
  const gauge = metrics.computedGauge.bind(metrics);

  addCounter("quorate_dns_queries_total", "DNS queries that were answered", "transport", () => ({
    udp: dns.stats.udpQueries,
    tcp: dns.stats.tcpQueries,
  }));
  addCounter("quorate_dns_answer_cache_total", "DNS answers by source", "result", () => ({
    hit: dns.stats.cache.hits,
    miss: dns.stats.cache.misses,
  }));
  addCounter(
    "quorate_dns_limited_total",
    "UDP queries redirected to TCP by the rate limit",
    "action",
    () => ({
      truncated: dns.stats.rateLimited,
    }),
  );
  addCounter("quorate_dns_transfers_total", "Zone transfers served", "type", () => dns.stats.transfers);
  metrics.computedCounter(
    "quorate_dns_damaged_tokens_total",
    "Times that a zone transfer left out a token because its record is damaged",
    () => dns.stats.omittedTokens,
  );
  gauge("quorate_dns_tcp_connections", "Open DNS connections over TCP", () => dns.stats.tcpConnections);
  gauge("quorate_dns_answer_cache_bytes", "Size of cached DNS answers in bytes", () => dns.stats.cache.bytes);
  return registry;
}

interface Sockets {
  readonly udp: UdpServer;
  readonly tcp: TcpServer;
}

interface BoundAddress extends HostPort, Sockets {}

type OpenSockets = (host: string) => Sockets;

async function closeSockets({ udp, tcp }: Sockets, graceMs: number): Promise<void> {
  await Promise.all([udp.close(graceMs), tcp.close(graceMs)]);
}

/** Listens on every address of one `--listen-dns` value. */
async function listenOnAll(endpoint: HostPort, open: OpenSockets): Promise<readonly BoundAddress[]> {
  const addresses = await resolveListenHost(endpoint.host);
  const bound: BoundAddress[] = [];
  let missing: unknown;
  for (const host of addresses) {
    try {
      bound.push(await listenOn(host, endpoint.port, open));
    } catch (error) {
      // A name may resolve to an address family that this machine lacks.
      const absent = hasCode(error, "address_absent");
      if (absent && addresses.length > 1) {
        missing = error;
        continue;
      }
      await Promise.all(bound.map((sockets) => closeSockets(sockets, 0)));
      throw error;
    }
  }
  if (bound.length === 0) throw missing;
  return bound;
}

async function listenOn(host: string, wanted: number, open: OpenSockets): Promise<BoundAddress> {
  for (let tries = 1; ; tries++) {
    const sockets = open(host);
    try {
      const port = await bindUdp(sockets.udp.socket, host, wanted);
      await bindTcp(sockets.tcp.server, host, port);
      return { host, port, ...sockets };
    } catch (error) {
      await closeSockets(sockets, 0);
      if (wanted !== 0 || tries === FREE_PORT_TRIES || !hasCode(error, "port_taken")) throw error;
    }
  }
}

/** On a wildcard address the kernel picks a reply's source address, and resolvers drop replies from the wrong one. */
function warnAboutWildcards(bound: readonly HostPort[], logger: Logger): void {
  for (const { host, port } of bound) {
    if (!isWildcardHost(host)) continue;
    const family = host === "::" ? "IPv6" : "IPv4";
    const own = Object.values(networkInterfaces())
      .flatMap((addresses) => addresses ?? [])
      .filter((each) => each.family === family && !each.internal && !each.address.startsWith("fe80:"))
      .map(({ address }) => joinHostPort(address, port));
    if (own.length < 2) continue;
    logger.warn(
      { instead: own.map((address) => `--listen-dns ${quoteForShell(address)}`).join(" ") },
      "this machine has several addresses, and UDP responses may come from the wrong one; list each address in --listen-dns",
    );
  }
}

// ---- binding sockets, with errors that name the flag and the next step

/** The number of connections that the kernel queues while the event loop is busy. */
const TCP_BACKLOG = 511;

/** Resolves a listen host to its addresses. */
async function resolveListenHost(host: string): Promise<readonly string[]> {
  try {
    return (await lookup(host, { all: true })).map(({ address }) => address);
  } catch (error) {
    throw new EnvironmentError(
      "address_unknown",
      `--listen-dns: ${JSON.stringify(host)} is neither an IP address nor a name this machine can resolve`,
      { cause: error },
    );
  }
}

/** Returns the bound port, which the kernel chooses if `port` is 0. @throws EnvironmentError */
export async function bindUdp(socket: Socket, address: string, port: number): Promise<number> {
  const listening = once(socket, "listening");
  socket.bind({ address, port, exclusive: true });
  await listening.catch((error: unknown) => {
    throw createListenError("UDP", address, port, error);
  });
  return socket.address().port;
}

/** @throws EnvironmentError */
async function bindTcp(server: Server, address: string, port: number): Promise<void> {
  const listening = once(server, "listening");
  server.listen({ host: address, port, ipv6Only: isIPv6(address), exclusive: true, backlog: TCP_BACKLOG });
  await listening.catch((error: unknown) => {
    throw createListenError("TCP", address, port, error);
  });
}

function createListenError(
  transport: "UDP" | "TCP",
  address: string,
  port: number,
  error: unknown,
): EnvironmentError {
  const where = `--listen-dns ${joinHostPort(address, port)} (${transport})`;
  const failures: Readonly<Record<string, readonly [ErrorCode, Problem]>> = {
    EADDRINUSE: ["port_taken", describePortInUse(port, "--listen-dns")],
    EACCES: [
      "listen_failed",
      {
        problem: `this user may not use port ${port}`,
        advice: "grant CAP_NET_BIND_SERVICE, or choose a port above 1023",
      },
    ],
    EADDRNOTAVAIL: ["address_absent", { problem: "this machine does not have that address" }],
    EAFNOSUPPORT: ["address_absent", { problem: "this machine has no IPv6" }],
  };
  const [code, { problem, advice }] = failures[getErrorCode(error)] ?? ["listen_failed", toProblem(error)];
  return new EnvironmentError(code, `${where}: ${problem}`, { advice, cause: error });
}
