/**
 * Finds the address at which other machines most likely reach this one. It replaces `localhost` in the default
 * advertised URLs of a node that listens on all addresses. Source: etcd `pkg/netutil/routes_linux.go`.
 */
import { type NetworkInterfaceInfo, networkInterfaces } from "node:os";
import { readOrEmpty } from "#lib/files/read-or-empty.ts";

type Interfaces = NodeJS.Dict<NetworkInterfaceInfo[]>;

/**
 * Returns this machine's address on the default route, or undefined if there is no default route or the system is not
 * Linux.
 */
export function findDefaultHost(): string | undefined {
  return chooseDefaultHost(
    readOrEmpty("/proc/net/route"),
    readOrEmpty("/proc/net/ipv6_route"),
    networkInterfaces(),
  );
}

/**
 * Returns the first address of the default route's interface, preferring IPv4.
 * @param routes4 The content of `/proc/net/route`: interface, destination and gateway in hex, …
 * @param routes6 The content of `/proc/net/ipv6_route`: destination, prefix length, …, interface.
 */
export function chooseDefaultHost(
  routes4: string,
  routes6: string,
  interfaces: Interfaces,
): string | undefined {
  const parseRows = (text: string): string[][] => text.split("\n").map((row) => row.trim().split(/\s+/));
  const via4 = parseRows(routes4).find(
    ([, destination, , , , , , mask]) => destination === ZERO && mask === ZERO,
  )?.[0];
  const via6 = parseRows(routes6).find(
    (row) => /^0{32}$/.test(row[0] ?? "") && row[1] === "00" && row.at(-1) !== "lo",
  );
  const findAddress = (name: string | undefined, family: "IPv4" | "IPv6"): string | undefined =>
    interfaces[name ?? ""]?.find((each) => each.family === family && !each.address.startsWith("fe80:"))
      ?.address;
  return findAddress(via4, "IPv4") ?? findAddress(via6?.at(-1), "IPv6");
}

const ZERO = "00000000";
