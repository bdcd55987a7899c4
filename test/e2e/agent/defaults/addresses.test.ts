/** The choice of an address, and the repair of wrong ones, with real interfaces and routes. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect, type TestContext, test } from "vitest";
import { etcd35, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import { READY } from "#test/support/lab/etcd.ts";
import { toTlsFlags } from "#test/support/lab/fleet/host.ts";
import { toMemberCommand } from "#test/support/lab/fleet/under-join.ts";
import { openLab, type Place } from "#test/support/lab/lab.ts";
import { ADMIN_PATH, createBridge, Machine, probeMachines } from "#test/support/lab/machine.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { openNamespace, UNSHARE } from "#test/support/lab/namespace.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Quorate } from "#test/support/lab/quorate.ts";

const machines = probeMachines(UNSHARE);
const POLLING = { timeout: 120_000, interval: 1000 };
const SECOND_INTERFACE = `ip link add eth1 type veth peer name cable; ip link set cable up; ip link set eth1 up
ip address add 192.168.7.2/24 dev eth1`;

/** Three machines on one bridge, and a service that sees all IPv4 requests come from a NAT's address. */
async function openNetwork(context: TestContext, size: number, host = "10.0.0.1", found = etcd35) {
  const [lab, [kind]] = openLab(context, requireBoth(found, machines));
  const hub = await openNamespace(lab, { nameserver: "127.0.0.1" });
  await createBridge(lab, hub);
  const script = `ip address add fd00::1/64 dev hub nodad
nft 'table ip nat { chain input { type nat hook input priority 100; iifname hub snat to 10.0.9.9; }; }'`;
  await lab.ok("sh", ["-ec", script], { place: hub, env: { PATH: ADMIN_PATH } });
  const service = await Quorate.start(lab, { place: hub, host });
  const env = { QUORATE_JOIN_URL: await service.newSignedToken(size) };
  const a = new Machine(lab, "one", "10.0.1.1", hub);
  const b = new Machine(lab, "two", "10.0.1.2", hub);
  const c = new Machine(lab, "three", "10.0.1.3", hub);
  await Promise.all([a.plugIn(), b.plugIn(), c.plugIn()]);
  const start = (place: Machine, flags: readonly string[] = [], hostName = place.name): Program => {
    const home = join(lab.dir, place.name);
    mkdirSync(home, { recursive: true });
    const boot = ["--uts", "sh", "-ec", `cd ${home}; hostname ${hostName}; exec "$@"`, "sh"];
    return lab.start(
      place.name,
      "unshare",
      [...boot, QUORATE, "join", ...flags, "--", ...toMemberCommand(kind)],
      { place, env },
    );
  };
  const listMembers = (address: string): Promise<string> => {
    const tls = toTlsFlags({ dataDir: join(lab.dir, "one/default.etcd") }, "root");
    return lab.ok(kind.etcdctl, [`--endpoints=https://${address}:2379`, ...tls, "member", "list"], {
      place: hub,
    });
  };
  const readStatus = async (place: Place = hub): Promise<string> =>
    (await lab.run(QUORATE, ["status"], { place, env })).output;
  return { a, b, c, service, start, listMembers, readStatus };
}

test("a machine waits for its network, takes the route to the cluster, and keeps its address and name", async (context) => {
  const { a, b, service, start, listMembers } = await openNetwork(context, 2);
  await a.configure("ip link set eth0 down");
  const first = start(a);
  await first.waitForOutput(/no network address yet/);
  await a.configure("ip link set eth0 up");
  await first.waitForOutput(/waiting to join/);
  await b.configure(`${SECOND_INTERFACE}; ip route add default via 192.168.7.1`);
  const second = start(b);
  await Promise.all([first.waitForOutput(READY), second.waitForOutput(READY)]);
  const members = await listMembers(b.address);
  expect(members).toContain("one, https://10.0.1.1:2380, https://10.0.1.1:2379");
  expect(members).toContain("two, https://10.0.1.2:2380, https://10.0.1.2:2379");

  await service.program.stop();
  await second.stop();
  const renamed = start(b, [], "renamed");
  await renamed.waitForOutput(READY);
  await b.configure("ip address add 10.0.2.2/16 dev eth0");
  await renamed.waitForOutput(/issued new certificates.*10\.0\.2\.2/);
  expect(await listMembers("10.0.2.2")).toBe(members);
});

test.for(selectPrograms("quorate node", "etcd 3.5"))(
  "%s forms a cluster with IPv6 alone",
  async ([, found], context) => {
    const { a, b, start, listMembers } = await openNetwork(context, 2, "[fd00::1]", found);
    for (const [at, machine] of [a, b].entries())
      await machine.configure(`ip -4 address flush dev eth0; cd /proc/sys/net/ipv6/conf/eth0; echo 0 > accept_dad; echo 2 > use_tempaddr
ip address add fd00::1:${at + 1}/64 dev eth0 nodad mngtmpaddr; ip -6 route add default via fd00::1`);
    await Promise.all([start(a).waitForOutput(READY), start(b).waitForOutput(READY)]);
    const members = await listMembers("[fd00::1:2]");
    expect(members).toContain("https://[fd00::1:1]:2380");
    expect(members).toContain("https://[fd00::1:2]:2380");
  },
);

test("--address settles the choice between two interfaces, but only with this machine's addresses", async (context) => {
  const { a, start } = await openNetwork(context, 1);
  await a.configure(SECOND_INTERFACE);
  const explain = async (...flags: string[]): Promise<string> => {
    const program = start(a, ["--dry-run", ...flags]);
    await program.waitForExit();
    return program.output;
  };
  expect(await explain()).toContain("cannot choose among 10.0.1.1 (eth0), 192.168.7.2 (eth1)");
  expect(await explain("--address=eth1")).toContain(
    "listen-urls: https://192.168.7.2:2380,https://192.168.7.2:2379",
  );
  expect(await explain("--address=10.0.0.0/8")).toContain("peer-urls: https://10.0.1.1:2380");
  expect(await explain("--address=10.0.1.2")).toContain("matches no address of this machine");

  // Floating addresses: on lo, alone on a device, secondary, labelled, and deprecated.
  await a.configure(`ip address add 10.0.3.1/32 dev lo; ip address add 10.0.3.9/32 dev cable
ip address add 10.0.3.3/32 dev eth0; ip address add 10.0.3.4/16 dev eth0; ip address add 10.0.3.5/16 dev eth0 label eth0:1
ip address add fd00::3:1/64 dev eth0 nodad preferred_lft 0; ip address add fd00::3:2/128 dev lo nodad`);
  expect(await explain("--address=10.0.0.0/8")).toMatch(
    /would match as well.*peer-urls: https:..10.0.1.1:2380/s,
  );
  expect(await explain("--address=10.0.3.0/24")).toContain("only matches floating or temporary addresses");
  expect(await explain("--address=fd00::/8")).toContain("only matches floating or temporary addresses");
  // A /32 is the machine's own if it sends from it, as in some clouds.
  await a.configure("ip route add 10.0.3.8/30 dev cable");
  expect(await explain("--address=10.0.3.0/24")).toContain("peer-urls: https://10.0.3.9:2380");
});

test("founders that cannot reach each other wait, and a corrected --address is enough", async (context) => {
  const { a, b, start, listMembers, readStatus } = await openNetwork(context, 2);
  await a.configure(`${SECOND_INTERFACE}; ip route add default via 192.168.7.1`);
  await b.configure(`${SECOND_INTERFACE.replace("7.2", "8.2")}; ip route add default via 192.168.8.1`);
  const wrong = [start(a), start(b)];
  await Promise.any(
    wrong.map((each) => each.waitForOutput(/a majority of the founders must reach each other/)),
  );
  await expect.poll(() => readStatus(a), POLLING).toMatch(/not formed yet.*with the right --address/);
  await Promise.all(wrong.map((each) => each.stop()));

  const flags = ["--address=10.0.1.0/24"];
  const corrected = [start(a, flags), start(b, flags)] as const;
  await Promise.all(corrected.map((each) => each.waitForOutput(READY)));
  const members = await listMembers(a.address);
  expect(members).toMatch(/one, https:..10.0.1.1:2380/);
  expect(members).toMatch(/two, https:..10.0.1.2:2380/);

  // At the next boot, a floating address is up before DHCP has answered.
  await corrected[1].stop();
  await b.configure("ip -4 address flush dev eth0; ip address add 10.0.1.100/16 dev eth0");
  const early = start(b, flags);
  await early.waitForOutput(/the member's address 10.0.1.2 is not up yet/);
  await b.configure("ip address add 10.0.1.2/16 dev eth0");
  await early.waitForOutput(READY);
  expect(await listMembers(a.address)).toBe(members);
});

test.for(selectPrograms("etcd 3.5", "quorate node"))(
  "%s repairs three rotated addresses",
  async ([, found], context) => {
    const { a, b, c, start, listMembers, readStatus } = await openNetwork(context, 3, "10.0.0.1", found);
    const hosts = [a, b, c];
    const listIds = async () => (await listMembers(a.address)).match(/^\w+, started, \w+/gm);
    let programs = hosts.map((each) => start(each));
    await Promise.all(programs.map((each) => each.waitForOutput(READY)));
    const ids = await listIds();
    const addresses = [b.address, c.address, a.address];
    for (const pid of hosts.flatMap((each) => each.listProcesses())) process.kill(pid, "SIGKILL");
    await Promise.all(programs.map((each) => each.waitForExit()));
    for (const [at, host] of hosts.entries())
      await host.configure(`ip -4 address flush dev eth0; ip address add ${addresses[at]}/16 dev eth0
ip neighbour flush all; ip link set eth0 down; ip link set eth0 up`);
    // Naming the address saves the wait for the last one.
    programs = hosts.map((host, at) => start(host, [`--address=${addresses[at]}`]));
    for (const [at, { name }] of hosts.entries())
      await expect
        .poll(() => listMembers(a.address), POLLING)
        .toContain(`${name}, https://${addresses[at]}:2380`);
    expect(await listIds()).toEqual(ids);
    await expect.poll(() => readStatus(), POLLING).toContain("is healthy");
    expect(programs.map(({ output }) => output).join()).not.toMatch(/--advertise-client-urls|stop the one/);
  },
);
