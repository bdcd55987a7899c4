/**
 * Collects the facts for the choice of an address from the kernel, without sending a packet, and waits while the
 * network is coming up.
 */

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { isIP, SocketAddress } from "node:net";
import { networkInterfaces } from "node:os";
import type { Logger } from "pino";
import { createWaitLog } from "#agent/rules/wait-log.ts";
import { createAbortableClock } from "#agent/system/abort.ts";
import { EnvironmentError, formatProblem } from "#lib/errors.ts";
import { isLoopbackHost } from "#lib/local-host.ts";
import { Networks } from "#lib/networks.ts";
import { parseDialTarget } from "#net/client/dial-target.ts";
import {
  type AddressChoice,
  type AddressFacts,
  chooseAddress,
  type InterfaceAddress,
} from "./choose-address.ts";

/** After this time, a machine chooses among the addresses that it has. It only keeps waiting if it has none at all. */
const NETWORK_WAIT_MS = 30_000;
const POLL_MS = 1000;
/** Routes are looked up for at most this many peers. */
const PEERS_MAX = 16;

export interface AddressQuery extends Pick<AddressFacts, "wanted" | "last"> {
  /** Returns the peer URLs of the cluster's machines, or undefined if they are unknown so far. */
  readonly readPeerUrls: () => Promise<readonly string[] | undefined>;
}

export interface StartContext {
  readonly logger: Logger;
  readonly signal: AbortSignal;
  /** A dry run does not wait, and leaves the data directory alone. */
  readonly isDry: boolean;
}

/** Finds the address to advertise. @throws EnvironmentError no_address, UsageError, or the signal's reason. */
export async function findAddress(
  query: AddressQuery,
  { logger, signal, isDry }: StartContext,
): Promise<Extract<AddressChoice, { type: "use" }>> {
  const clock = createAbortableClock(signal);
  const logWait = createWaitLog(logger, clock.now, "waiting to choose this machine's address");
  const deadline = clock.now() + NETWORK_WAIT_MS;
  for (;;) {
    const choice = chooseAddress(await collectFacts(query, !isDry && clock.now() < deadline));
    if (choice.type === "use") return choice;
    if (choice.type === "reject" || isDry)
      throw new EnvironmentError("no_address", choice.problem, { advice: choice.advice });
    logWait(formatProblem(choice));
    await clock.sleep(POLL_MS);
  }
}

async function collectFacts(
  { wanted, last, readPeerUrls }: AddressQuery,
  isEarly: boolean,
): Promise<AddressFacts> {
  const needsRoutes = wanted === "" && (last === undefined || !isEarly);
  const peerUrls = needsRoutes ? await readPeerUrls() : undefined;
  const towardsCluster = peerUrls && (await findSources(peerUrls));
  const ofDefaultRoute = await findDefaultSource();
  const listed = await classifyLocalAddresses();
  const named = new Set([wanted, last?.address ?? "", ofDefaultRoute ?? "", ...(towardsCluster ?? [])]);
  for (const { address } of listed) named.delete(address);
  const unlisted = await Promise.all([...named].map(findUnlisted));
  const local = [...listed, ...unlisted.filter((each) => each !== undefined)];
  return { wanted, local, last, towardsCluster, ofDefaultRoute, isEarly };
}

/**
 * Returns the source address of the route to each peer, or undefined if there are peers but no route to any of them.
 */
async function findSources(peerUrls: readonly string[]): Promise<readonly string[] | undefined> {
  const hosts = peerUrls.flatMap((url) => parseDialTarget(url)?.host || []).slice(0, PEERS_MAX);
  const sources = await Promise.all(hosts.map(findSourceAddress));
  const found = sources.filter((source) => source !== undefined);
  return hosts.length > 0 && found.length === 0 ? undefined : found;
}

/** These are reserved for documentation (RFC 5737, RFC 9637), so only a default route leads to them. */
const FAR_AWAY = { ipv4: "203.0.113.254", ipv6: "3fff:fff::1" };
const DISCARD_PORT = 9;
const LOOKUP_MS = 2000;
/** Source: Linux `include/uapi/linux/if_addr.h`. */
const IFA_F = { temporary: 0x01, deprecated: 0x20, tentative: 0x40 };
const NO_MAC = "00:00:00:00:00:00";

interface ListedAddress extends InterfaceAddress {
  /** The address with its prefix length, such as `10.0.1.11/24`. */
  readonly cidr: string;
  /** `virtual` is a loopback or dummy interface, and `tunnel` one without a link layer, such as WireGuard's. */
  readonly link: "virtual" | "tunnel" | "ordinary";
}

/**
 * Lists this machine's addresses, except link-local IPv6 addresses, which need a zone, and addresses that cannot be
 * bound yet.
 */
export function listLocalAddresses(): readonly ListedAddress[] {
  const allFlags = readIpv6Flags();
  return Object.entries(readInterfaces()).flatMap(([device, addresses = []]) =>
    addresses.flatMap(({ address, scopeid, cidr, internal, mac }): ListedAddress | [] => {
      const flags = allFlags.get(address) ?? 0;
      if (scopeid || (flags & IFA_F.tentative) !== 0) return [];
      const isTemporary = (flags & (IFA_F.temporary | IFA_F.deprecated)) !== 0;
      const isLoopback = isLoopbackHost(address);
      const isVirtual = internal || /^(?:dummy|kube-ipvs)/.test(device);
      const link = isVirtual ? "virtual" : mac === NO_MAC ? "tunnel" : "ordinary";
      return { address, device, isTemporary, isLoopback, cidr: cidr ?? address, link };
    }),
  );
}

/** Like `listLocalAddresses`, but also finds out which addresses are floating. */
async function classifyLocalAddresses(): Promise<readonly InterfaceAddress[]> {
  const listed = listLocalAddresses();
  const classified: InterfaceAddress[] = [];
  // Look up one route at a time, because a Kubernetes node can have thousands of addresses.
  for (const each of listed) classified.push({ ...each, isFloating: await isFloating(each, listed) });
  return classified;
}

/**
 * Whether the machine only hosts this address. The kernel has no flag for that, so this recognizes the ways in which
 * keepalived, kube-vip, Pacemaker and load balancers add an address.
 */
async function isFloating(own: ListedAddress, all: readonly ListedAddress[]): Promise<boolean> {
  const { address, device, link } = own;
  if (own.isLoopback || link === "tunnel") return false;
  if (link === "virtual") return true;
  // An IPv4 address can have a label, such as eth0:1, which is listed in place of its interface.
  const subnets = all.filter(
    (each) => each.device === device.split(":")[0] && !isSingle(each) && !each.isTemporary,
  );
  const primary = subnets.find(({ cidr }) => new Networks([cidr]).has(address));
  // Linux lists the primary IPv4 address of a subnet first. IPv6 has no secondary addresses.
  if (!isSingle(own)) return isIP(address) === 4 && primary !== undefined && primary !== own;
  if (primary !== undefined) return true;
  // Some clouds and Kubernetes give a machine its own address as a /32. It then sends from that address.
  return (await findSourceAddress(toNeighbour(address))) !== address;
}

function isSingle({ address, cidr }: ListedAddress): boolean {
  return cidr.endsWith(isIP(address) === 4 ? "/32" : "/128");
}

/** Returns the address that differs in the lowest bit. */
function toNeighbour(address: string): string {
  const radix = isIP(address) === 4 ? 10 : 16;
  return address.replace(/[\da-f]*$/, (last) => (Number.parseInt(last || "0", radix) ^ 1).toString(radix));
}

/** Finds an address that works although no running interface lists it, such as 127.0.0.2 on Linux. */
async function findUnlisted(address: string): Promise<InterfaceAddress | undefined> {
  if (isIP(address) === 0 || address.includes("%")) return undefined;
  const source = await findSourceAddress(address);
  const isLoopback = isLoopbackHost(address) && source !== undefined;
  return isLoopback || source === address ? { address, device: "", isLoopback } : undefined;
}

/**
 * Returns the source address that the kernel would use to reach `host`, an address or a name. Undefined if there is no
 * route.
 */
async function findSourceAddress(host: string): Promise<string | undefined> {
  const family = isIP(host);
  if (family !== 0) return connect(family === 4 ? "udp4" : "udp6", host);
  return (await connect("udp4", host)) ?? connect("udp6", host);
}

async function findDefaultSource(): Promise<string | undefined> {
  return (await findSourceAddress(FAR_AWAY.ipv4)) ?? findSourceAddress(FAR_AWAY.ipv6);
}

async function connect(type: "udp4" | "udp6", host: string): Promise<string | undefined> {
  const socket = createSocket(type);
  try {
    const connected = once(socket, "connect", { signal: AbortSignal.timeout(LOOKUP_MS) });
    socket.connect(DISCARD_PORT, host);
    await connected;
    return socket.address().address;
  } catch {
    return undefined;
  } finally {
    socket.close();
  }
}

export function readInterfaces(): ReturnType<typeof networkInterfaces> {
  try {
    return networkInterfaces();
  } catch {
    // A sandbox may deny the netlink socket.
    return {};
  }
}

function readIpv6Flags(): ReadonlyMap<string, number> {
  try {
    const rows = readFileSync("/proc/net/if_inet6", "utf8").matchAll(/^(\w{32}) \w+ \w+ \w+ (\w+)/gm);
    return new Map(
      rows.map(([, hex = "", flags = ""]) => {
        const { address } = new SocketAddress({
          address: hex.replaceAll(/.{4}(?!$)/g, "$&:"),
          family: "ipv6",
        });
        return [address, Number.parseInt(flags, 16)];
      }),
    );
  } catch {
    // Only Linux with IPv6 has this file.
    return new Map();
  }
}
