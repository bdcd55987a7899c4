/** Starts the DNS server: UDP and TCP on every listen address, zone transfers and NOTIFY. */
import { networkInterfaces } from "node:os";
import { must } from "../../lib/assert.ts";
import { codeOf, EnvironmentError } from "../../lib/errors.ts";
import { joinHostPort } from "../../lib/host-port.ts";
import { logBug } from "../../lib/log-bug.ts";
import type { Logger } from "../../lib/logger.ts";
import { createNetworks } from "../../lib/networks.ts";
import type { SlowClientBudget } from "../../lib/slow-client-budget.ts";
import { throttledLog } from "../../lib/throttled-log.ts";
import type { Cluster } from "../cluster.ts";
import { isWithin } from "../domain-name.ts";
import { createScopes } from "./answers.ts";
import { addressesOf, bindTcp, bindUdp, probeUdp } from "./bind.ts";
import { createNotifier, isLoopback, type Notifier, notifyMessage } from "./notify.ts";
import { createRateTable } from "./rate-limit.ts";
import type { RRset } from "./records.ts";
import {
  type ClusterSource,
  type QueryContext,
  type Responder,
  type ResponderStats,
  randomSeed,
} from "./responder.ts";
import { type AnswerStream, createTcpServer, TCP_LIMITS, type TcpServer } from "./server-tcp.ts";
import { createUdpServer, type UdpServer } from "./server-udp.ts";
import {
  createDatagramAnswer,
  createServingResponder,
  type Respond,
  respondAlways,
  serverFailure,
} from "./serving.ts";
import { snapshotting } from "./snapshot.ts";
import { createTransfers } from "./transfer.ts";
import { CAN_SHARE_PORTS, startUdpThreads, type UdpThreads, type UdpThreadsOptions } from "./udp-threads.ts";

export interface Endpoint {
  readonly host: string;
  /** 0 picks a port that is free for both UDP and TCP. */
  readonly port: number;
}

export interface DnsOptions {
  /** Each is served over UDP and TCP. */
  readonly listen: readonly Endpoint[];
  /** Zones in which every cluster has its names: lower case, without the final dot. The first is the main one. */
  readonly zones: readonly string[];
  /** Domains that clusters may own, themselves or below them: lower case, without the final dot. */
  readonly allowedDomains: readonly string[];
  /** Port of the client records (`_etcd-client._tcp`). */
  readonly clientPort: number;
  /** UDP replies per second for each client network (IPv4 /24, IPv6 /56). 0 disables the limit. */
  readonly rateLimit: number;
  /** The number of UDP threads, capped at 1 without SO_REUSEPORT. 0 serves UDP on the main thread. */
  readonly udpThreads: number;
  /** Charged with the bytes that wait for TCP clients. */
  readonly budget?: SlowClientBudget;
  /** IP addresses and ports. They get a NOTIFY for every change, and may transfer the zones. */
  readonly secondaries: readonly Endpoint[];
  /** Networks (`10.0.0.0/8`, `2001:db8::/32`, or single addresses) that may transfer the zones as well. */
  readonly allowTransfer: readonly string[];
  /** Names of the NS records; empty: `ns.ZONE`. */
  readonly nameServers: readonly string[];
  /** Addresses published for name servers that lie inside a zone. */
  readonly nameServerAddresses: readonly string[];
  readonly discovery: ClusterSource;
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

export interface DnsServer {
  readonly stats: DnsStats;
  /** The bound addresses, in the order of `listen`. */
  readonly addresses: readonly Endpoint[];
  /** Returns all published records of a cluster. */
  recordsOf(cluster: Cluster): readonly RRset[];
  /** Finishes pending queries and closes all sockets. */
  close(): Promise<void>;
}

/** How long shutdown waits for pending queries and slow TCP clients. */
const CLOSE_GRACE_MS = 2_000;
/** The number of attempts for port 0. A port that is free for UDP may be in use for TCP. */
const FREE_PORT_TRIES = 20;

const TCP: QueryContext = { transport: "tcp" };

/**
 * @throws EnvironmentError if an address is in use or not permitted.
 * @throws UsageError for an invalid zone, name or network.
 */
export async function startDns(options: DnsOptions): Promise<DnsServer> {
  const { discovery, secondaries, zones, allowedDomains, clientPort, nameServers, nameServerAddresses } =
    options;
  const logger = options.logger.named("dns/start");
  const failed = throttledLog((msg, fields) => logger.error(msg, fields));
  const onError = (error: unknown): void => {
    const isExpected = error instanceof EnvironmentError || (error instanceof Error && "syscall" in error);
    if (isExpected) failed("failed to answer DNS queries", { error });
    else logBug(logger, "DNS query", error);
  };
  const scopes = createScopes(randomSeed());
  const settings = { zones, allowedDomains, clientPort, nameServers, nameServerAddresses, scopes };
  const responder = createServingResponder(settings, snapshotting(discovery));
  const respond = respondAlways(responder, onError);
  const allowed = createNetworks([...options.allowTransfer, ...secondaries.map(({ host }) => host)]);
  const transfers = createTransfers({ responder, allowed, logger: options.logger.named("dns/transfer") });
  let tcpQueries = 0;
  const answerTcp: AnswerStream = (query, from) => {
    tcpQueries++;
    try {
      return transfers.answer(query, from) ?? respond(query, TCP);
    } catch (error) {
      onError(error);
      return serverFailure(query);
    }
  };

  // Closed in reverse order: the responder last.
  const opened: (() => Promise<void>)[] = [() => Promise.resolve(responder.close())];
  const close = async (): Promise<void> => {
    for (const each of opened.toReversed()) await each();
  };
  try {
    const bound: Bound[] = [];
    opened.push(async () => {
      await Promise.all(bound.map(({ tcp }) => tcp.close(CLOSE_GRACE_MS)));
    });
    for (const endpoint of options.listen) {
      bound.push(
        ...(await listenTcp(endpoint, () =>
          createTcpServer(answerTcp, onError, { ...TCP_LIMITS, budget: options.budget }),
        )),
      );
    }
    // A later error, such as running out of file descriptors, affects one client and must not stop the server.
    for (const { tcp } of bound) tcp.server.on("error", onError);
    const rate = { perSecond: options.rateLimit, table: createRateTable(randomSeed()) };
    const udp = await startUdp({
      threads: CAN_SHARE_PORTS ? options.udpThreads : Math.min(options.udpThreads, 1),
      listen: bound.map(({ host, port }) => ({ host, port })),
      settings,
      rate,
      discovery,
      onError,
      closeGraceMs: CLOSE_GRACE_MS,
      inThisThread: { responder, respond },
    });
    opened.push(() => udp.close());

    for (const { host, port } of bound) {
      logger.info("serving DNS", { address: joinHostPort(host, port), zones });
    }
    warnOfWildcards(bound, logger);
    if (options.rateLimit === 0 && !bound.every(({ host }) => isLoopback(host))) {
      logger.warn(
        "answers to forged addresses are not limited: set --dns-rate-limit where strangers can ask",
      );
    }
    const notifier = createNotifier({
      secondaries,
      sources: bound.map(({ host }) => host),
      write: (name, id) => {
        const zone = must(responder.zoneNamed(name), () => `no zone ${name} to tell of`);
        return notifyMessage(name, responder.soa(zone), id);
      },
      logger: options.logger.named("dns/notify"),
    });
    opened.push(() => Promise.resolve(notifier.close()));
    const unsubscribe = followChanges(discovery, responder, notifier);
    opened.push(() => Promise.resolve(unsubscribe()));

    return {
      addresses: bound.map(({ host, port }) => ({ host, port })),
      get stats() {
        return {
          udpQueries: udp.counts.queries,
          tcpQueries,
          rateLimited: udp.counts.rateLimited,
          transfers: transfers.completed,
          tcpConnections: bound.reduce((sum, { tcp }) => sum + tcp.connections, 0),
          cache: sumOf(responder.stats, udp.cache),
        };
      },
      recordsOf: (cluster) => responder.recordsOf(cluster),
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}

interface Bound extends Endpoint {
  readonly tcp: TcpServer;
}

/** Listens on every address of one `--listen-dns` value, at a port that is also free for UDP. */
async function listenTcp(endpoint: Endpoint, open: () => TcpServer): Promise<readonly Bound[]> {
  const addresses = await addressesOf(endpoint.host);
  const bound: Bound[] = [];
  let missing: unknown;
  for (const host of addresses) {
    try {
      bound.push(await listenTcpOn(host, endpoint.port, open));
    } catch (error) {
      // A name may resolve to an address family that this machine lacks.
      const absent = ["EADDRNOTAVAIL", "EAFNOSUPPORT"].includes(codeOf(error));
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

async function listenTcpOn(host: string, wanted: number, open: () => TcpServer): Promise<Bound> {
  for (let tries = 1; ; tries++) {
    const port = await probeUdp(host, wanted);
    const tcp = open();
    try {
      await bindTcp(tcp.server, host, port);
      return { host, port, tcp };
    } catch (error) {
      await tcp.close(0);
      if (wanted !== 0 || tries === FREE_PORT_TRIES || codeOf(error) !== "EADDRINUSE") throw error;
    }
  }
}

interface UdpOptions extends UdpThreadsOptions {
  /** What answers when there are no threads. */
  readonly inThisThread: { readonly responder: Responder; readonly respond: Respond };
}

async function startUdp(options: UdpOptions): Promise<UdpThreads> {
  if (options.threads > 0) return startUdpThreads(options);
  const { listen, rate, onError, closeGraceMs, inThisThread } = options;
  const counts = { queries: 0, rateLimited: 0 };
  const answer = createDatagramAnswer(inThisThread.respond, rate, counts);
  const servers: UdpServer[] = [];
  const close = async (): Promise<void> => {
    await Promise.all(servers.map((server) => server.close(closeGraceMs)));
  };
  try {
    for (const { host, port } of listen) {
      const server = createUdpServer(host, answer);
      servers.push(server);
      await bindUdp(server.socket, host, port);
      server.socket.on("error", onError);
    }
  } catch (error) {
    await close();
    throw error;
  }
  return { counts, cache: { hits: 0, misses: 0, bytes: 0 }, close };
}

function sumOf(a: ResponderStats, b: ResponderStats): ResponderStats {
  return { hits: a.hits + b.hits, misses: a.misses + b.misses, bytes: a.bytes + b.bytes };
}

/** Notifies secondaries of all zones at startup, and then of the zones affected by each change. */
function followChanges(
  discovery: Pick<ClusterSource, "onChange">,
  responder: Pick<Responder, "zones">,
  notifier: Notifier,
): () => void {
  notifier.changed(responder.zones.map(({ name }) => name));
  return discovery.onChange(({ before, after }) => {
    const domain = (after ?? before)?.domain;
    const changed = responder.zones.filter(
      ({ name, holdsTokens }) => holdsTokens || (domain !== undefined && isWithin(domain, name)),
    );
    notifier.changed(changed.map(({ name }) => name));
  });
}

/** On a wildcard address the kernel picks a reply's source address, and resolvers drop replies from the wrong one. */
function warnOfWildcards(bound: readonly Endpoint[], logger: Logger): void {
  for (const { host, port } of bound) {
    if (host !== "0.0.0.0" && host !== "::") continue;
    const family = host === "::" ? "IPv6" : "IPv4";
    const own = Object.values(networkInterfaces())
      .flatMap((addresses) => addresses ?? [])
      .filter((each) => each.family === family && !each.internal && !each.address.startsWith("fe80:"))
      .map(({ address }) => joinHostPort(address, port));
    if (own.length < 2) continue;
    logger.warn(
      "this machine has several addresses, and UDP answers may leave from another one than was asked; name them instead",
      { instead: own.map((address) => `--listen-dns ${address}`).join(" ") },
    );
  }
}
