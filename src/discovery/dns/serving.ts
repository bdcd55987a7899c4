/** The error handling and UDP rate limiting that wrap the responder in every DNS thread. */

import type { HostPort } from "#lib/host-port.ts";
import { Lane } from "#lib/limits/scheduler.ts";
import { UDP_CLIENTS } from "#lib/limits/turn-order.ts";
import { bindUdp } from "./bind.ts";
import { FLAG, RCODE } from "./protocol.ts";
import { readQuery } from "./query.ts";
import { type RateTable, ResponseRateLimiter } from "./rate-limit.ts";
import { buildEmptyReply, type DnsReply } from "./reply.ts";
import type { Responder, Transport } from "./responder.ts";
import { type UdpHandler, UdpServer } from "./server-udp.ts";
import { TruncationBudget } from "./truncation-budget.ts";

export interface RateSettings {
  /** UDP replies per second for each client network. 0 disables the limit. */
  readonly perSecond: number;
  readonly table: RateTable;
}

/** Indexes into a thread's statistics, which are in shared memory and written only by that thread. */
export const STAT = { queries: 0, rateLimited: 1, hits: 2, misses: 3, bytes: 4 } as const;

/** Allocates the statistics of one thread, in shared memory. */
export function createStats(): Float64Array {
  return new Float64Array(new SharedArrayBuffer(Object.keys(STAT).length * Float64Array.BYTES_PER_ELEMENT));
}

/** Answers a message, with SERVFAIL on any error. Never throws or rejects. */
export type Respond = (
  query: Uint8Array,
  transport: Transport,
  from?: string,
) => DnsReply | Promise<DnsReply>;

/**
 * Wraps a responder so that it answers SERVFAIL instead of throwing.
 * @param onError Called with the exception behind each SERVFAIL.
 */
export function withServfailOnError(
  responder: Pick<Responder, "respond">,
  onError: (error: unknown) => void,
): Respond {
  const fail = (message: Uint8Array, error: unknown): DnsReply => {
    onError(error);
    return buildServfail(message);
  };
  return (message, transport, from) => {
    try {
      const reply = responder.respond(message, transport, from);
      return reply instanceof Promise ? reply.catch((error: unknown) => fail(message, error)) : reply;
    } catch (error) {
      return fail(message, error);
    }
  };
}

/** On the main thread, all UDP queries share one lane, because anybody can forge their source addresses. */
export const udpLane: Lane = new Lane(UDP_CLIENTS);
/**
 * The maximum number of queries that wait in `udpLane`. Further queries are dropped, as a full socket buffer would drop
 * them.
 */
const WAITING_MAX = 4096;

/** Wraps the responder for serving UDP on the main thread. */
export function withUdpLane(respond: Respond): Respond {
  return (query, transport, from) => {
    if (udpLane.pieces === 0 && udpLane.takeTurn()) return respond(query, transport, from);
    return udpLane.pieces < WAITING_MAX
      ? udpLane.nextTurn().then(() => respond(query, transport, from))
      : undefined;
  };
}

/** Returns SERVFAIL for a query, and nothing for any other message. */
export function buildServfail(message: Uint8Array): DnsReply {
  const query = readQuery(message);
  return query === undefined ? undefined : buildEmptyReply(query, message, RCODE.SERVFAIL);
}

export interface UdpSettings {
  /** IP addresses and non-zero ports. */
  readonly listen: readonly HostPort[];
  readonly rate: RateSettings;
  readonly closeGraceMs: number;
}

export interface UdpService {
  /** The statistics of each thread, indexed by `STAT`. */
  readonly stats: readonly Float64Array[];
  /** Finishes pending queries and closes the sockets. The registry must stay open until then. */
  close(): Promise<void>;
}

/** Serves UDP on the calling thread. @throws EnvironmentError if an address cannot be bound. */
export async function serveUdp(
  { listen, rate, closeGraceMs }: UdpSettings,
  respond: Respond,
  stats: Float64Array,
  onError: (error: Error) => void,
  reusePort = false,
): Promise<UdpService> {
  const answer = withRateLimit(respond, rate, stats);
  const servers: UdpServer[] = [];
  const close = async (): Promise<void> => {
    await Promise.all(servers.map((server) => server.close(closeGraceMs)));
  };
  try {
    for (const { host, port } of listen) {
      const server = new UdpServer(host, answer, reusePort);
      servers.push(server);
      await bindUdp(server.socket, host, port);
      server.socket.on("error", onError);
    }
  } catch (error) {
    await close();
    throw error;
  }
  return { stats: [stats], close };
}

/** Counts each query, and applies `--dns-rate-limit` before `respond` sees it. */
export function withRateLimit(respond: Respond, rate: RateSettings, stats: Float64Array): UdpHandler {
  const limiter = rate.perSecond === 0 ? undefined : new ResponseRateLimiter(rate.perSecond, rate.table);
  const truncations = new TruncationBudget();
  return (query, from) => {
    stats[STAT.queries] = (stats[STAT.queries] ?? 0) + 1;
    // Only the wall clock is the same in all threads.
    if (limiter === undefined || limiter.allow(from, Date.now())) return respond(query, "udp", from);
    stats[STAT.rateLimited] = (stats[STAT.rateLimited] ?? 0) + 1;
    return truncations.take() ? buildTruncatedReply(query) : undefined;
  };
}

/** Builds an empty truncated reply. It makes the client retry over TCP, where addresses cannot be forged. */
function buildTruncatedReply(message: Uint8Array): DnsReply {
  const query = readQuery(message);
  if (query === undefined) return undefined;
  return query.problem === RCODE.NOERROR
    ? buildEmptyReply(query, message, RCODE.NOERROR, FLAG.TC)
    : buildEmptyReply(query, message, query.problem);
}
