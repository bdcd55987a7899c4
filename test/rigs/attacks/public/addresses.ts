/** The addresses and file limits that the service and the attacker agree on. */
import { getConnectionLimit } from "#net/server/connection-limit.ts";

export const HOST = "discovery.test";
export const SERVICE_IPV6 = "fd00::1";
/** These ranges are reserved for benchmarks (RFC 2544) and documentation (RFC 3849). */
export const ATTACKER_RANGES = { ipv4: "198.18.0.0/18", ipv6: "2001:db8:bad::/48" };
/** Network 0 is the /48, and the others are /24 networks. */
export const ATTACKER_NETWORKS = 51;
/** The soak sets this variable for the attacker's process. */
export const NETWORK_COUNT_VARIABLE = "SOAK_ATTACKER_NETWORKS";
/** How many /24 networks the attacker really has. With one, it has no /48 either. */
export const NETWORK_COUNT = Number(process.env[NETWORK_COUNT_VARIABLE] ?? ATTACKER_NETWORKS - 1);

/** The attacker must be able to open more sockets than the service, or it could not reach the service's limits. */
export const ATTACKER_SOCKETS_MAX = getConnectionLimit();
export const SERVICE_FILES_MAX = Math.min(65_536, Math.floor(ATTACKER_SOCKETS_MAX * 0.75));

/**
 * Returns an address in one of the attacker's networks. If it has only one, the others stand for parts of that one.
 * @param host Any whole number. It selects an address of a /24, or a /64 of the /48.
 */
export function pickAttackerAddress(network: number, host: number): string {
  if (NETWORK_COUNT === 1) return `198.18.1.${1 + ((5 * network + host) % 254)}`;
  return network === 0
    ? `2001:db8:bad:${(host % 65_536).toString(16)}::1`
    : `198.18.${network}.${1 + (host % 254)}`;
}

/** Returns another address for each index, from each of the /24 networks in turn. */
export function pickSpreadAddress(index: number): string {
  return pickAttackerAddress(1 + (index % NETWORK_COUNT), Math.floor(index / NETWORK_COUNT));
}

export function isAttackerNetwork(network: string): boolean {
  return network === ATTACKER_RANGES.ipv6 || network.startsWith("198.18.");
}
