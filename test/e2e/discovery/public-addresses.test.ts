/** `quorate serve --public` in a network namespace whose addresses are not all usable. It needs root. */
import { expect, test } from "vitest";
import { findProgram, QUORATE } from "#test/support/lab/binaries.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";

/** The IPv6 address stays tentative during its thousand probes. Another DNS server has port 53 of the bridge's address. */
const SETUP = `set -e
ip link set lo up
ip link add one type veth peer name two
echo 1000 > /proc/sys/net/ipv6/conf/one/dad_transmits
ip link set one up
ip link set two up
ip address add 192.168.122.1/24 dev two
ip address add 2001:db8::1/64 dev one
[ -z "$ADDRESS" ] || ip address add "$ADDRESS/24" dev one
until [ "$(ip -o link show up | grep -c 'state UP')" = 2 ]; do :; done
exec "$NODE" -e '
  const [command, ...args] = process.argv.slice(1);
  require("node:dgram").createSocket("udp4").bind(53, "192.168.122.1", () => {
    const child = require("node:child_process").spawn(command, args, { stdio: "inherit" });
    child.on("exit", (code) => process.exit(code));
  });' "$@"`;

function serve(lab: Lab, address: string, ...flags: string[]) {
  const command = [QUORATE, "serve", "--public=discovery.example.com", ...flags];
  const env = { ADDRESS: address, NODE: process.execPath };
  return lab.start(
    "service",
    "unshare",
    ["--net", "--pid", "--kill-child", "--mount-proc", "sh", "-c", SETUP, "sh", ...command],
    { env },
  );
}

test.for([
  ["skips a tentative and a taken address", "192.0.2.1", [], /"listen-dns":\["192\.0\.2\.1:53"\]/],
  ["names the tentative address", "192.0.2.1", [], /"warn".*2001:db8::1.*tentative/],
  ["fails without any usable address", "", [], /^quorate.*--listen-dns .*:53 \(UDP\)/m],
  [
    "fails if an address in --listen-dns is taken",
    "192.0.2.1",
    ["--listen-dns=192.0.2.1:53,192.168.122.1:53"],
    /^quorate.*--listen-dns 192\.168\.122\.1:53 \(UDP\)/m,
  ],
] as const)("--public %s", async ([, address, flags, line], context) => {
  context.skip(process.getuid?.() !== 0, "network namespaces need root");
  const [lab] = openLab(context, findProgram("unshare"));
  await expect(serve(lab, address, ...flags).waitForOutput(line)).resolves.toBeDefined();
});
