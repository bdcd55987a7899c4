import type { NetworkInterfaceInfo } from "node:os";
import { expect, test } from "vitest";
import { chooseDefaultHost, findDefaultHost } from "#etcd-core/config/default-host.ts";

const address = (family: "IPv4" | "IPv6", text: string): NetworkInterfaceInfo =>
  ({ family, address: text }) as NetworkInterfaceInfo;
const INTERFACES = {
  lo: [address("IPv4", "127.0.0.1")],
  eth0: [address("IPv6", "fe80::1"), address("IPv4", "192.0.2.5"), address("IPv6", "2001:db8::5")],
  eth1: [address("IPv4", "198.51.100.9")],
};
const HEADER = "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n";
const LOCAL = "eth1\t00643364\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\t0\t0\n";
const DEFAULT = "eth0\t00000000\t010200C0\t0003\t0\t0\t0\t00000000\t0\t0\t0\n";
const DEFAULT6 = `${"0".repeat(32)} 00 ${"0".repeat(32)} 00 fe800000000000000000000000000001 00000400 00000001 00000000 00000003     eth0\n`;
const REJECT6 = `${"0".repeat(32)} 00 ${"0".repeat(32)} 00 ${"0".repeat(32)} ffffffff 00000001 00000000 00200200       lo\n`;

test.each([
  ["an IPv4 address in preference to IPv6", HEADER + LOCAL + DEFAULT, DEFAULT6, "192.0.2.5"],
  [
    "an IPv6 address that is not link-local if only IPv6 has a default route",
    HEADER + LOCAL,
    REJECT6 + DEFAULT6,
    "2001:db8::5",
  ],
  ["undefined without a default route", HEADER + LOCAL, REJECT6, undefined],
  ["undefined if the routing tables are unreadable", "", "", undefined],
])("the default host is %s", (_what, routes4, routes6, host) => {
  expect(chooseDefaultHost(routes4, routes6, INTERFACES)).toBe(host);
});

test("findDefaultHost returns an IP address or undefined on this machine", () => {
  expect(findDefaultHost() ?? "192.0.2.1").toMatch(/^[0-9a-f.:]+$/);
});
