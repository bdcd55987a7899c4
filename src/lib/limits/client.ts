/** Defines what counts as one client, for scheduling and for the limits on connections, rates and storage. Pure. */
import ipaddr from "ipaddr.js";
import { copyStrings } from "../bytes/copy-strings.ts";

/** One machine can use many addresses, so every limit counts the network first, and then the address within it. */
export interface Client {
  /** An IPv4 /24 or an IPv6 /48, such as `203.0.113.0/24`. These are the smallest networks that the internet routes. */
  readonly network: string;
  /** An IPv4 address or an IPv6 /64, such as `2001:db8:0:1::/64`, because an IPv6 host can choose any address in it. */
  readonly address: string;
}

export type ClientLevel = keyof Client;

/** A network gets this many times the allowance of one address, unless a limit states another multiple. */
export const NETWORK_FACTOR = 10;

/** A request looks its client up several times, and parsing is slow. The cache is emptied at this size. */
const CACHED_MAX = 10_000;
const cache = new Map<string, Client>();

/**
 * Returns the network and the address under which a client is counted.
 * @param ip An IP address. Any other text, such as a name for work without a client, counts as a network of its own.
 */
export function identifyClient(ip: string): Client {
  const cached = cache.get(ip);
  if (cached !== undefined) return cached;
  const copy = copyStrings(ip);
  const client = parseClient(copy);
  if (cache.size === CACHED_MAX) cache.clear();
  cache.set(copy, client);
  return client;
}

/**
 * Matches the first three groups of an IPv6 address as a socket prints it. The third group must not be 0, because then
 * appending `::` gives the canonical form of the /48.
 */
const IPV6_NETWORK = /^(?:(?:0|[1-9a-f][\da-f]{0,3}):){2}[1-9a-f][\da-f]{0,3}:/;
const IPV4_NETWORK = /^(?:::ffff:)?(\d+\.\d+\.\d+\.)\d+$/;

/**
 * Returns the network of a socket's address. It avoids the slow parser where it can, because a flood of forged UDP
 * source addresses would make the cache useless.
 */
export function identifyNetwork(ip: string): string {
  const ipv4 = IPV4_NETWORK.exec(ip)?.[1];
  if (ipv4 !== undefined) return `${ipv4}0/24`;
  const ipv6 = IPV6_NETWORK.exec(ip)?.[0];
  return ipv6 === undefined ? identifyClient(ip).network : `${ipv6}:/48`;
}

function parseClient(ip: string): Client {
  const isValid = ip.includes(":") ? ipaddr.IPv6.isValid(ip) : ipaddr.IPv4.isValidFourPartDecimal(ip);
  if (!isValid) return { network: ip, address: ip };
  const parsed = ipaddr.process(ip);
  if (parsed instanceof ipaddr.IPv4)
    return { network: `${parsed.octets.slice(0, 3).join(".")}.0/24`, address: parsed.toString() };
  return { network: formatPrefix(parsed, 48), address: formatPrefix(parsed, 64) };
}

function formatPrefix({ parts }: ipaddr.IPv6, bits: 48 | 64): string {
  const masked = parts.map((part, at) => (at < bits / 16 ? part : 0));
  return `${new ipaddr.IPv6(masked).toRFC5952String()}/${bits}`;
}
