/**
 * DNS over UDP. A cached answer is sent without a promise, callback or name lookup, so its cost is mostly the kernel's.
 */
import { createSocket, type RemoteInfo, type Socket } from "node:dgram";
import { isIPv6 } from "node:net";
import type { DnsReply } from "./reply.ts";

/** Absorbs bursts while the event loop is busy. The kernel may apply a lower limit. */
const SOCKET_BUFFER_BYTES = 4 * 1024 * 1024;

/** The handler must never throw or reject, and must limit its pending queries. */
export type UdpHandler = (query: Buffer, from: string) => DnsReply | Promise<DnsReply>;

export class UdpServer {
  /** The caller must bind this socket. */
  readonly socket: Socket;
  readonly #answer: UdpHandler;
  readonly #inFlight = new Set<Promise<void>>();
  #isClosed = false;

  /**
   * @param address Determines the address family. An IPv6 socket is IPv6-only, so `::` and `0.0.0.0` can share a port.
   * @param reusePort Whether to share the address with the sockets of other threads (SO_REUSEPORT).
   */
  constructor(address: string, answer: UdpHandler, reusePort = false) {
    const family = isIPv6(address) ? 6 : 4;
    this.#answer = answer;
    this.socket = createSocket({
      type: family === 6 ? "udp6" : "udp4",
      ipv6Only: family === 6,
      reusePort,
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
