/** Determines a client's address. Anyone can forge X-Forwarded-* headers, so they count only from `--trust-proxy`. */

import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { networkInterfaces } from "node:os";
import ipaddr from "ipaddr.js";
import type { ServerCall } from "#etcd-api/server/service.ts";
import { copyStrings } from "#lib/bytes/copy-strings.ts";
import { cacheResult } from "#lib/limits/cache-result.ts";
import { isLoopbackHost } from "#lib/local-host.ts";
import { Networks } from "#lib/networks.ts";

/** The most X-Forwarded-For entries examined, counting from the right. */
const PROXY_CHAIN_MAX = 32;
const PROXY_HEADER = /^(?:x-forwarded-|forwarded$|x-real-ip$|via$)/;
const PROXY_METADATA = ["x-forwarded-for", "forwarded", "x-real-ip", "via"] as const;
const LOOPBACK = "127.0.0.1";

/** The parts of hono's context that tell where a request came from. Without a socket, as in tests, it has no `env`. */
export interface HttpOrigin {
  readonly req: { readonly url: string };
  readonly env: { readonly incoming?: IncomingMessage } | undefined;
}

export class ClientAddresses {
  readonly #proxies: Networks | undefined;

  /** @throws UsageError for an invalid network. */
  constructor(trustedProxies: readonly string[]) {
    this.#proxies = trustedProxies.length === 0 ? undefined : new Networks(trustedProxies);
  }

  /**
   * Returns the normalised address, or an empty string without a socket. Every client on the service's own machine is
   * `127.0.0.1`, so that the rules do not mistake them for different machines.
   */
  getAddress(c: Pick<HttpOrigin, "env">): string {
    const incoming = c.env?.incoming;
    if (incoming === undefined) return "";
    const address = normalise(incoming.socket.remoteAddress ?? "");
    if (!this.#isTrusted(address)) return isOwn(incoming, address) ? LOOPBACK : address;
    return this.#findClientBehindProxy(address, String(incoming.headers["x-forwarded-for"] ?? ""));
  }

  /** Like `getAddress`, for a gRPC call. */
  getCallAddress(call: Pick<ServerCall, "remoteAddress" | "metadataAll">): string {
    const address = normalise(stripPort(call.remoteAddress));
    if (!this.#isTrusted(address)) return getOwnAddresses().has(address) ? LOOPBACK : address;
    return this.#findClientBehindProxy(address, call.metadataAll("x-forwarded-for").join(","));
  }

  /** Like `getAddress`, but returns undefined unless the request came through a trusted proxy. */
  getForwardedAddress(incoming: IncomingMessage): string | undefined {
    if (this.#proxies === undefined || this.getDirectAddress(incoming.socket) !== undefined) return undefined;
    return this.getAddress({ env: { incoming } });
  }

  getForwardedCallAddress(call: Pick<ServerCall, "remoteAddress" | "metadataAll">): string | undefined {
    const isForwarded = this.#proxies?.has(normalise(stripPort(call.remoteAddress))) === true;
    return isForwarded ? this.getCallAddress(call) : undefined;
  }

  /** Returns a socket's remote address, or undefined for a trusted proxy, which carries many clients. */
  getDirectAddress({ remoteAddress = "" }: Pick<Socket, "remoteAddress">): string | undefined {
    const address = normalise(remoteAddress);
    return this.#isTrusted(address) ? undefined : address;
  }

  /** Whether the request came over loopback, with no sign of a proxy that could have relayed it from outside. */
  isLocal(c: HttpOrigin): boolean {
    const incoming = c.env?.incoming;
    if (incoming === undefined || hasProxyHeaders(incoming)) return false;
    return isLoopbackHost(this.getDirectAddress(incoming.socket) ?? "");
  }

  /** Returns true if the request has forwarding headers that `getAddress` does not follow, so its client is unknown. */
  isRelayed(c: Pick<HttpOrigin, "env">): true | undefined {
    const incoming = c.env?.incoming;
    if (incoming === undefined) return undefined;
    const address = normalise(incoming.socket.remoteAddress ?? "");
    return hasProxyHeaders(incoming)
      ? this.#isUntraced(address, String(incoming.headers["x-forwarded-for"] ?? ""))
      : undefined;
  }

  /** Like `isRelayed`, for a gRPC call. */
  isCallRelayed(call: Pick<ServerCall, "remoteAddress" | "metadataAll">): true | undefined {
    if (PROXY_METADATA.every((name) => call.metadataAll(name).length === 0)) return undefined;
    return this.#isUntraced(
      normalise(stripPort(call.remoteAddress)),
      call.metadataAll("x-forwarded-for").join(","),
    );
  }

  #isUntraced(address: string, forwardedFor: string): true | undefined {
    if (!this.#isTrusted(address)) return true;
    // If the chain goes on beyond the last hop that we trust, that hop is a proxy too.
    const first = normalise(stripPort(getFirstValue(forwardedFor) ?? ""));
    return first !== this.#findClientBehindProxy(address, forwardedFor) || undefined;
  }

  /** Returns the host and scheme that the outermost proxy saw, if the request came through a trusted proxy. */
  getForwardedOrigin(c: HttpOrigin): Record<"host" | "proto", string | undefined> | undefined {
    const incoming = c.env?.incoming;
    if (incoming === undefined || this.getDirectAddress(incoming.socket) !== undefined) return undefined;
    return {
      host: getFirstValue(incoming.headers["x-forwarded-host"]),
      proto: getFirstValue(incoming.headers["x-forwarded-proto"])?.toLowerCase(),
    };
  }

  #isTrusted(address: string): boolean {
    return this.#proxies?.has(address) ?? false;
  }

  #findClientBehindProxy(proxy: string, forwardedFor: string): string {
    let address = proxy;
    const chain = forwardedFor.split(",").slice(-PROXY_CHAIN_MAX);
    // Read from the right. An entry is reliable only if the next hop, which wrote it, is trusted.
    for (let at = chain.length - 1; at >= 0 && this.#isTrusted(address); at--) {
      const next = stripPort(chain[at]?.trim() ?? "");
      if (!ipaddr.isValid(next)) break;
      address = copyStrings(normalise(next));
    }
    return address;
  }
}

function hasProxyHeaders({ headers }: IncomingMessage): boolean {
  return Object.keys(headers).some((name) => PROXY_HEADER.test(name));
}

/**
 * Whether the client runs on this machine. A connection to one of the machine's own addresses has that same address as
 * its source.
 */
function isOwn({ socket }: IncomingMessage, address: string): boolean {
  return address !== "" && address === normalise(socket.localAddress ?? "");
}

/** Listing the network interfaces costs more than serving a call, so the list is reused for this long. */
const OWN_ADDRESSES_MS = 5000;

/**
 * A gRPC call does not expose its local address, so its remote address is compared with the addresses of all network
 * interfaces.
 */
export const getOwnAddresses = cacheResult(OWN_ADDRESSES_MS, () => {
  const interfaces = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
  return new Set(interfaces.map(({ address }) => normalise(address)));
});

/** Converts an IPv4-mapped address to IPv4 and drops any zone (`%eth0`). */
function normalise(address: string): string {
  if (!address.includes(":")) return address;
  const plain = address.split("%", 1)[0] ?? "";
  if (plain.startsWith("::ffff:") && plain.includes(".")) return plain.slice("::ffff:".length);
  return ipaddr.isValid(plain) ? ipaddr.process(plain).toString() : "";
}

/** Some proxies write entries with a port, such as `1.2.3.4:80` or `[2001:db8::1]:80`. */
function stripPort(entry: string): string {
  const match = /^\[([^\]]+)\](?::\d+)?$/.exec(entry) ?? /^([^:]+):\d+$/.exec(entry);
  return match?.[1] ?? entry;
}

function getFirstValue(header: string | string[] | undefined): string | undefined {
  const text = (Array.isArray(header) ? header[0] : header)?.split(",", 1)[0]?.trim();
  return text === "" ? undefined : text;
}
