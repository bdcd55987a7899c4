/** Determines a client's address. Anyone can forge X-Forwarded-* headers, so they count only from `--trust-proxy`. */
import type { Socket } from "node:net";
import { networkInterfaces } from "node:os";
import ipaddr from "ipaddr.js";
import { Networks } from "../../lib/networks.ts";
import type { Call } from "../../wire/grpc/service.ts";
import { type Connection, connectionOf, type HttpContext } from "./context.ts";

/** The most X-Forwarded-For entries examined, counting from the right. */
const PROXY_CHAIN_MAX = 32;
const LOOPBACK = "127.0.0.1";

export interface ClientAddresses {
  /**
   * Normalised (`::ffff:10.0.0.1` as `10.0.0.1`); empty when there is no socket. A client on the service's own machine
   * is `127.0.0.1`, whichever of the machine's addresses it used: several clients there are not several machines.
   */
  addressOf(c: HttpContext): string;
  /** The same for a gRPC call; proxies write the header there, too. */
  addressOfCall(call: Pick<Call, "remoteAddress" | "metadataAll">): string;
  /** The other end of a connection; undefined for a trusted proxy, which brings many clients. */
  neighbourOf(socket: Pick<Socket, "remoteAddress">): string | undefined;
  /** The request as the outermost trusted proxy saw it; undefined when it did not come through one. */
  forwarded(
    c: HttpContext,
  ): { readonly host: string | undefined; readonly proto: string | undefined } | undefined;
}

/** @param trusted Networks of the proxies. @throws UsageError */
export function createClientAddresses(trusted: readonly string[]): ClientAddresses {
  const proxies = new Networks(trusted);
  const isTrusted = (address: string): boolean => trusted.length > 0 && proxies.has(address);
  const socketAddress = (incoming: Connection["incoming"] | undefined): string =>
    normalise(incoming?.socket.remoteAddress ?? "");

  /** @param proxy A trusted one. */
  const behind = (proxy: string, forwardedFor: string): string => {
    let address = proxy;
    const chain = forwardedFor.split(",").slice(-PROXY_CHAIN_MAX);
    // From the right: each entry was written by the proxy after it, so it counts while that one is trusted.
    for (let at = chain.length - 1; at >= 0 && isTrusted(address); at--) {
      const next = withoutPort(chain[at]?.trim() ?? "");
      if (!ipaddr.isValid(next)) break;
      address = normalise(next);
    }
    return address;
  };

  return {
    addressOf(c) {
      const incoming = connectionOf(c)?.incoming;
      const address = socketAddress(incoming);
      if (incoming === undefined) return address;
      if (!isTrusted(address)) return isOwn(incoming, address) ? LOOPBACK : address;
      return behind(address, String(incoming.headers["x-forwarded-for"] ?? ""));
    },
    addressOfCall(call) {
      const address = normalise(withoutPort(call.remoteAddress));
      if (!isTrusted(address)) return isOfThisMachine(address) ? LOOPBACK : address;
      return behind(address, call.metadataAll("x-forwarded-for").join(","));
    },
    neighbourOf({ remoteAddress = "" }) {
      const address = normalise(remoteAddress);
      return isTrusted(address) ? undefined : address;
    },
    forwarded(c) {
      const incoming = connectionOf(c)?.incoming;
      if (incoming === undefined || !isTrusted(socketAddress(incoming))) return undefined;
      return {
        host: firstOf(incoming.headers["x-forwarded-host"]),
        proto: firstOf(incoming.headers["x-forwarded-proto"])?.toLowerCase(),
      };
    },
  };
}

/** A connection to one of the machine's own addresses has that address as its source. */
function isOwn({ socket }: Connection["incoming"], address: string): boolean {
  return address !== "" && address === normalise(socket.localAddress ?? "");
}

/** Listing the network interfaces costs more than serving a call, so the list is reused for this long. */
const OWN_ADDRESSES_MS = 5000;
let ownAddresses = new Set<string>();
let ownAddressesUntil = 0;

/** A gRPC call does not expose its local address, so this checks all network interfaces. */
function isOfThisMachine(address: string): boolean {
  if (performance.now() >= ownAddressesUntil) {
    const interfaces = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
    ownAddresses = new Set(interfaces.map((entry) => normalise(entry.address)));
    ownAddressesUntil = performance.now() + OWN_ADDRESSES_MS;
  }
  return ownAddresses.has(address);
}

/** Converts an IPv4-mapped address to IPv4 and drops any zone (`%eth0`). */
function normalise(address: string): string {
  if (!address.includes(":")) return address;
  const plain = address.split("%", 1)[0] ?? "";
  if (plain.startsWith("::ffff:") && plain.includes(".")) return plain.slice("::ffff:".length);
  return ipaddr.isValid(plain) ? ipaddr.process(plain).toString() : "";
}

/** Some proxies write entries with a port, such as `1.2.3.4:80` or `[2001:db8::1]:80`. */
function withoutPort(entry: string): string {
  const match = /^\[([^\]]+)\](?::\d+)?$/.exec(entry) ?? /^([^:]+):\d+$/.exec(entry);
  return match?.[1] ?? entry;
}

function firstOf(header: string | string[] | undefined): string | undefined {
  const text = (Array.isArray(header) ? header[0] : header)?.split(",", 1)[0]?.trim();
  return text === "" ? undefined : text;
}
