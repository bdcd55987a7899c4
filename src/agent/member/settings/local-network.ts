/** Asks the kernel for this machine's addresses and routes. It sends no packet. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { isIP, SocketAddress } from "node:net";
import { networkInterfaces } from "node:os";
import { Networks } from "#lib/networks.ts";
import type { InterfaceAddress } from "./choose-address.ts";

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
      const isLoopback = address === "::1" || address.startsWith("127.");
      const isVirtual = internal || /^(?:dummy|kube-ipvs)/.test(device);
      const link = isVirtual ? "virtual" : mac === NO_MAC ? "tunnel" : "ordinary";
      return { address, device, isTemporary, isLoopback, cidr: cidr ?? address, link };
    }),
  );
}

/** Like `listLocalAddresses`, but also finds out which addresses are floating. */
export async function classifyLocalAddresses(): Promise<readonly InterfaceAddress[]> {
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
export async function findUnlisted(address: string): Promise<InterfaceAddress | undefined> {
  if (isIP(address) === 0 || address.includes("%")) return undefined;
  const source = await findSourceAddress(address);
  const isLoopback = address.startsWith("127.") && source !== undefined;
  return isLoopback || source === address ? { address, device: "", isLoopback } : undefined;
}

/**
 * Returns the source address that the kernel would use to reach `host`, an address or a name. Undefined if there is no
 * route.
 */
export async function findSourceAddress(host: string): Promise<string | undefined> {
  const family = isIP(host);
  if (family !== 0) return connect(family === 4 ? "udp4" : "udp6", host);
  return (await connect("udp4", host)) ?? connect("udp6", host);
}

export async function findDefaultSource(): Promise<string | undefined> {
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

function readInterfaces(): ReturnType<typeof networkInterfaces> {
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
      [...rows].map(([, hex = "", flags = ""]) => {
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
