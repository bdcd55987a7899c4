/**
 * DNS over UDP. A cached answer is sent at once, without a promise, callback or name lookup, so its cost is mostly the
 * kernel's. Node reads only a few datagrams from a socket in each turn of the event loop, which bounds the time that
 * such answers take from other clients. Every other query waits for its turn in the scheduler.
 */

import { randomInt } from "node:crypto";
import { createSocket, type RemoteInfo, type Socket } from "node:dgram";
import { isIPv6 } from "node:net";
import { fnvHashText } from "#lib/bytes/fnv.ts";
import { identifyNetwork } from "#lib/limits/client.ts";
import { InFlightLimit } from "#lib/limits/in-flight-limit.ts";
import { Lane } from "#lib/limits/scheduler.ts";
import { TokenBucket } from "#lib/limits/token-bucket.ts";
import { MANY_NETWORKS } from "#lib/limits/turn-order.ts";
import { DNS_HEADER_BYTES, FLAG, RCODE } from "./protocol.ts";
import { QUERY_BYTES_MAX, readQueryHead } from "./query.ts";
import { buildEmptyReply, type DnsReply } from "./reply.ts";
import type { Responder } from "./responder.ts";

/** The number of queries that may wait for their turn or for the registry. Beyond it, busy networks are sent to TCP. */
const WAITING_MAX = 2048;
/**
 * The limit on the truncated replies that send clients to TCP. Sending is the most expensive part of a query, so
 * replying to a whole flood would delay other networks.
 */
const TRUNCATIONS = { burst: 500, perSecond: 5000 };
/** Absorbs bursts while the event loop is busy. The kernel may apply a lower limit. */
const SOCKET_BUFFER_BYTES = 4 * 1024 * 1024;

/** The handler must never throw or reject, and must limit its pending queries. */
export type UdpHandler = (query: Buffer, from: string) => DnsReply | Promise<DnsReply>;

/** Decides which queries are answered, and when. All UDP sockets of a server share one. */
export class UdpQueries {
  /** The number of datagrams so far, and of those that exceeded the rate limit. */
  readonly stats = { received: 0, rateLimited: 0 };
  readonly #responder: Pick<Responder, "findCachedReply" | "respond">;
  readonly #limiter: ResponseRateLimiter | undefined;
  readonly #truncations = new TokenBucket(TRUNCATIONS.burst, TRUNCATIONS.perSecond, performance.now());
  readonly #waiting = new InFlightLimit(WAITING_MAX);
  /**
   * The lanes of the networks that have queries waiting. Anybody can forge a source address, so they all belong to one
   * client of the scheduler, and divide its time between them.
   */
  readonly #lanes = new Map<string, Lane>();

  /** @param rateLimit Replies per second for each client network. 0 disables the limit. */
  constructor(responder: Pick<Responder, "findCachedReply" | "respond">, rateLimit: number) {
    this.#responder = responder;
    this.#limiter = rateLimit === 0 ? undefined : new ResponseRateLimiter(rateLimit);
  }

  /** Throws or rejects if the responder does. */
  answer(message: Buffer, from: string): DnsReply | Promise<DnsReply> {
    this.stats.received++;
    if (this.#limiter?.allow(from, Date.now()) === false) {
      this.stats.rateLimited++;
      return this.#sendToTcp(message);
    }
    const cached = this.#responder.findCachedReply(message, "udp");
    if (cached !== undefined) return cached;
    // The responder rejects such a message without decoding it. In a queue, it would take up to 64 KiB.
    if (message.length > QUERY_BYTES_MAX) return this.#responder.respond(message, "udp");
    const network = identifyNetwork(from);
    return this.#waiting.take(network)
      ? this.#answerInTurn(message, from, network)
      : this.#sendToTcp(message);
  }

  async #answerInTurn(message: Buffer, from: string, network: string): Promise<DnsReply> {
    const lane = this.#lanes.get(network) ?? createIdleLane();
    this.#lanes.set(network, lane);
    try {
      // Even an idle lane waits, so that the socket is read quickly. Otherwise, a flood would pile up in the socket's
      // buffer, where it delays all networks.
      await lane.nextTurn();
      return await this.#responder.respond(message, "udp", from, lane);
    } finally {
      this.#waiting.release(network);
      if (this.#lanes.get(network)?.pieces === 0) this.#lanes.delete(network);
    }
  }

  /**
   * Builds an empty truncated reply rather than an error. The source address may be forged, and its real owner can then
   * retry over TCP.
   */
  #sendToTcp(message: Buffer): DnsReply {
    const now = performance.now();
    const query = this.#truncations.getTokens(now) >= 1 ? readQueryHead(message) : undefined;
    if (query === undefined) return undefined;
    this.#truncations.take(now);
    return query.questionEnd === DNS_HEADER_BYTES
      ? buildEmptyReply(query, message, RCODE.FORMERR)
      : buildEmptyReply(query, message, RCODE.NOERROR, FLAG.TC);
  }
}

/** A network without waiting queries has been idle, so its query goes before those of the busy networks. */
function createIdleLane(): Lane {
  const lane = new Lane(MANY_NETWORKS);
  lane.startsAtFront = true;
  return lane;
}

export class UdpServer {
  /** The caller must bind this socket. */
  readonly socket: Socket;
  readonly #answer: UdpHandler;
  readonly #inFlight = new Set<Promise<void>>();
  #isClosed = false;

  /** @param address Determines the address family. An IPv6 socket is IPv6-only, so `::` and `0.0.0.0` can share a port. */
  constructor(address: string, answer: UdpHandler) {
    const family = isIPv6(address) ? 6 : 4;
    this.#answer = answer;
    this.socket = createSocket({
      type: family === 6 ? "udp6" : "udp4",
      ipv6Only: family === 6,
      recvBufferSize: SOCKET_BUFFER_BYTES,
      sendBufferSize: SOCKET_BUFFER_BYTES,
      // Node's default lookup costs a tick for every destination, even an IP address.
      lookup: (host, _options, callback) => callback(null, host, family),
    });
    this.socket.on("message", (query, from) => this.#receive(query, from));
  }

  /** Waits up to `graceMs` for pending replies, then closes the socket. */
  async close(graceMs: number): Promise<void> {
    this.socket.removeAllListeners("message");
    const grace = Promise.withResolvers<void>();
    const timer = setTimeout(grace.resolve, graceMs);
    await Promise.race([Promise.all(this.#inFlight), grace.promise]);
    clearTimeout(timer);
    this.#isClosed = true;
    await this.socket[Symbol.asyncDispose]();
  }

  #receive(query: Buffer, from: RemoteInfo): void {
    // Only a forged datagram has port 0, and `send` would throw on it.
    if (from.port === 0) return;
    const reply = this.#answer(query, from.address);
    if (reply instanceof Promise) this.#sendLater(reply, from);
    else this.#send(reply, from);
  }

  #sendLater(reply: Promise<DnsReply>, to: RemoteInfo): void {
    const sent = reply.then((late) => this.#send(late, to)).finally(() => this.#inFlight.delete(sent));
    this.#inFlight.add(sent);
  }

  #send(reply: DnsReply, to: RemoteInfo): void {
    if (reply === undefined || this.#isClosed) return;
    // No callback is needed. To the client, a failed send is a lost datagram, which it retries.
    this.socket.send(reply, 0, reply.length, to.port, to.address);
  }
}

/**
 * The maximum number of networks that are tracked. A full bucket needs no slot. When slots collide, one network's
 * bucket is reset.
 */
const SLOTS = 65_536;
const WINDOW_MS = 1_000;

/**
 * Response rate limiting (RRL, as in BIND and Knot) for UDP, where source addresses can be forged. A network over its
 * limit gets empty truncated replies. They amplify nothing, and a real client retries over TCP at once. BIND drops
 * every second reply instead, which makes Go's resolver wait 5 s. We drop replies only in a flood that would delay
 * other networks.
 *
 * Each network has a token bucket, stored as the time at which it is full again.
 */
export class ResponseRateLimiter {
  readonly #costMs: number;
  readonly #seed: number;
  /** The hash of the network in each slot. */
  readonly #networks: Uint32Array;
  /** When each bucket is full again, in milliseconds. */
  readonly #fullAt: Float64Array;

  /**
   * @param perSecond Replies per second for each network, at least 1. This is also the burst size.
   * @param seed Random, so that an attacker cannot choose networks that collide.
   * @param slots A power of two.
   */
  constructor(perSecond: number, seed = randomInt(2 ** 32), slots = SLOTS) {
    this.#costMs = WINDOW_MS / perSecond;
    this.#seed = seed;
    this.#networks = new Uint32Array(slots);
    this.#fullAt = new Float64Array(slots);
  }

  /** Returns whether the client may get a full reply. */
  allow(address: string, nowMs: number): boolean {
    const network = fnvHashText(identifyNetwork(address), this.#seed);
    const slot = this.#chooseSlot(network, nowMs);
    const known = this.#networks[slot] === network ? (this.#fullAt[slot] ?? 0) : 0;
    // The extra half reply absorbs floating-point error.
    const latest = nowMs + WINDOW_MS + this.#costMs / 2;
    // A stored time after `latest` means that the clock was set back.
    const full = (known > nowMs && known <= latest ? known : nowMs) + this.#costMs;
    if (full > latest) return false;
    this.#networks[slot] = network;
    this.#fullAt[slot] = full;
    return true;
  }

  /** Picks one of two slots, preferring the network's current slot and then a free one. */
  #chooseSlot(network: number, nowMs: number): number {
    const mask = this.#networks.length - 1;
    const first = network & mask;
    const second = (network >>> 16) & mask;
    if (this.#networks[first] === network) return first;
    if (this.#networks[second] === network) return second;
    return (this.#fullAt[first] ?? 0) <= nowMs ? first : second;
  }
}
