/** Each mistake of a new machine gets its own message from `quorate join`, and changes nothing. */
import { join } from "node:path";
import { expect, type TestContext, test } from "vitest";
import { etcd35, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { PROXY_READY, READY } from "#test/support/lab/etcd.ts";
import { Fleet, fleetsNeed } from "#test/support/lab/fleet/fleet.ts";
import { addSettings, type Host, type Settings } from "#test/support/lab/fleet/host.ts";
import { findJoinUrl } from "#test/support/lab/fleet/under-join.ts";
import { openLab, type Place } from "#test/support/lab/lab.ts";
import { CLIENT_ADDRESS } from "#test/support/lab/machine.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";

const PROMOTED = /promoted the learner/;

/** Returns a place on the machine in which `variable` names a proxy, and `exceptions` replace the hub's `NO_PROXY=*`. */
function behindProxy(host: Host, variable: string, exceptions = CLIENT_ADDRESS): Place {
  const variables = [`${variable}=http://10.0.9.9:3128`, `NO_PROXY=${exceptions}`, `no_proxy=${exceptions}`];
  return { wrap: (command, args) => host.wrap("env", [...variables, command, ...args]) };
}

function listClientFlags({ address }: Host, scheme: string): string[] {
  return ["listen", "advertise"].map((verb) => `--${verb}-client-urls=${scheme}://${address}:2379`);
}

/** With these settings, a machine advertises an address to which nobody has a route. */
const HIDDEN: Settings = {
  scheme: "https",
  etcdFlags: ["--initial-advertise-peer-urls=https://10.8.0.1:2380"],
};

async function expectRejection(host: Host, settings: Settings, message: RegExp): Promise<void> {
  await host.start(settings).waitForOutput(message);
  expect((await host.program.waitForExit()).code).toBeGreaterThan(0);
}

/** The machines need namespaces, because Go never uses a proxy for loopback, and our check treats it specially too. */
async function openFleet(context: TestContext, size: number, found = etcd35) {
  const [lab, [etcd]] = openLab(context, requireBoth(found, fleetsNeed));
  const fleet = await Fleet.open(lab, etcd, size, { hasNamespaces: true });
  return { lab, etcd, fleet, m1: await fleet.provision("m1"), m2: await fleet.provision("m2") };
}

/** Founds a cluster of one, and opens a vacancy. */
async function openVacancy(fleet: Fleet, founder: Host, settings?: Settings): Promise<void> {
  founder.start(settings);
  await fleet.awaitReport([founder]);
  await fleet.succeed("resize 2");
}

test("a weaker machine joins only with the flag, and status names it", async (context) => {
  const { lab, fleet, m1, m2 } = await openFleet(context, 1);
  await openVacancy(fleet, m1);
  const members = await fleet.listMembers(m1);
  const open = listClientFlags(m2, "http");
  const local = /plain text on a local URL.*--allow-less-protection/s;
  const mistakes: [Settings, RegExp][] = [
    [{ scheme: "http" }, /serves peers with plain text, but m1 demands/],
    [{ etcdFlags: open }, /serves clients with plain text, but m1/],
    [{ etcdFlags: open, flags: ["--dry-run"] }, /serves clients with plain text/],
    [{ etcdFlags: [...open, "--proxy=on"] }, /serves clients with plain text/],
    [{ etcdFlags: [...listClientFlags(m2, "https"), "--auto-tls"] }, /without client authentication/],
    [{ etcdFlags: [`--listen-client-urls=${m2.clientUrl},http://127.0.0.1:1`] }, local],
    [{ etcdFlags: ["--listen-client-http-urls=http://127.0.0.1:1"] }, local],
  ];
  for (const [settings, message] of mistakes) await expectRejection(m2, settings, message);
  expect(await fleet.listMembers(m1)).toEqual(members);

  const env = await fleet.issueCredentials("--name=root", "--dir=root");
  await m2.start({ etcdFlags: open, env, flags: ["--allow-less-protection"] }).waitForOutput(PROMOTED);
  const m3 = await fleet.provision("m3");
  const proxy = { etcdFlags: listClientFlags(m3, "http"), env, flags: ["--discovery-fallback=proxy"] };
  await expectRejection(m3, proxy, /plain text, but m1 demands/);
  const sidecar = { etcdFlags: [...proxy.etcdFlags, "--proxy=on"], flags: ["--proxy-lend-cert"] };
  await m3.start(sidecar).waitForOutput(PROXY_READY);
  const version = ["-s", `${m3.clientUrl.replace("https:", "http:")}/version`];
  expect(await lab.ok("curl", version, { place: fleet.hub })).toContain("etcdserver");
  expect((await fleet.operate("status --json")).output).toContain('"less_protection_allowed"');
  await m2.restart({ etcdFlags: open });
  await m2.program.waitForOutput(READY);
  expect((await fleet.operate("status --json")).output).toContain('"less_protection"');
});

test("a newcomer that could not work takes no slot", async (context) => {
  const { lab, fleet, m1, m2 } = await openFleet(context, 1);
  await openVacancy(fleet, m1);
  const members = await fleet.listMembers(m1);

  await m2
    .start(HIDDEN)
    .waitForOutput(
      /no peer reaches this machine: m1 cannot reach https:\/\/10.8.0.1:2380 \(no route to host\)/,
    );
  await m2.program.stop();
  const readOnly = join(lab.dir, "read-only");
  await lab.ok("mount", ["--mkdir", "-t", "tmpfs", "-o", "ro", "none", readOnly], { place: fleet.hub });
  const otherPorts = m1.listUrlFlags("https").map((flag) => flag.replace(":23", ":33"));
  const beside: Settings = { place: m1, scheme: "https", etcdFlags: otherPorts };
  const mistakes: [Settings, RegExp][] = [
    [
      addSettings(beside, { etcdFlags: [`--listen-client-urls=${m1.clientUrl}`] }),
      /10.0.1.1:2379 is already in use/,
    ],
    [{ ...beside, flags: ["--agent-port=2384"] }, /agent's port, so the cluster was not/],
    [{ flags: [`--data-dir=${readOnly}`] }, /read-only file system.*--data-dir/s],
    [{ place: behindProxy(m2, "HTTPS_PROXY") }, /through the proxy in HTTPS_PROXY.*NO_PROXY/s],
    [{ flags: ["--name=m1"] }, /another --name/],
  ];
  for (const [settings, message] of mistakes) await expectRejection(m2, settings, message);
  expect(await fleet.listMembers(m1)).toEqual(members);

  await m2.start({ place: behindProxy(m2, "HTTPS_PROXY", "10.0.0.0/16") }).waitForOutput(PROMOTED);
});

test("a founder that could not work takes no slot, and one that nobody reaches keeps its slot once it is corrected", async (context) => {
  const { fleet, m1, m2 } = await openFleet(context, 3);
  await m1.start(HIDDEN).waitForOutput(/1 of 3 founders/);
  await m2.start().waitForOutput(/m2 cannot reach m1 at 10.8.0.1:2384.*2 of 3 founders/s);
  await m1.restart({ flags: ["--name=renamed"] });
  await m1.program.waitForOutput(/2 of 3 founders have registered: m2, renamed/);

  const { members } = await fleet.service.status(fleet.joinUrl);
  const m3 = await fleet.provision("m3");
  await expectRejection(m3, { place: behindProxy(m3, "HTTPS_PROXY") }, /through the proxy in HTTPS_PROXY/);
  await expectRejection(m3, { flags: ["--name=m2"] }, /another --name/);
  await expectRejection(m3, { etcdFlags: ["--heartbeat-interval=900"] }, /--election-timeout/);
  expect((await fleet.service.status(fleet.joinUrl)).members).toEqual(members);

  m3.start();
  await Promise.all([m1, m2, m3].map(({ program }) => program.waitForOutput(READY)));
  expect(await fleet.etcdctl(m1, "member", "list")).toContain(`renamed, ${m1.peerUrl}`);
});

test("a machine with the defaults is told how to join a plain cluster, and ignores HTTPS_PROXY there", async (context) => {
  const { fleet, m1, m2 } = await openFleet(context, 1);
  const scheme = "http";
  await openVacancy(fleet, m1, { scheme });
  await expectRejection(m2, {}, /m1 uses plain text.*--listen-peer-urls/s);
  await expectRejection(m2, { scheme, place: behindProxy(m2, "HTTP_PROXY") }, /proxy in HTTP_PROXY/);
  await m2.start({ scheme, place: behindProxy(m2, "HTTPS_PROXY") }).waitForOutput(PROMOTED);
  expect(await fleet.succeed("ctl member list")).toContain(`m2, http://${m2.address}:2380`);
});

test.for([
  ...selectPrograms("etcd 3.4", "etcd 3.5", "quorate node").map(([name, found]) => ({
    name,
    found,
    isMutual: true,
  })),
  ...selectPrograms("etcd 3.5", "etcd 3.4", "quorate node").map(([name, found]) => ({
    name,
    found,
    isMutual: false,
  })),
])(
  "an adopted $name without an agent shows whether it demands client certificates ($isMutual)",
  async ({ found, isMutual }, context) => {
    const { lab, etcd, fleet, m1, m2 } = await openFleet(context, 1, found);
    const authority = await makeAuthority(lab);
    const { ca } = authority;
    const { cert, key } = await authority.issue("member", [`IP:${m1.address}`, `IP:${m2.address}`]);
    const listTlsFlags = (verifiesClients: boolean): string[] => [
      ...["--", "--peer-"].flatMap((side) => [`${side}cert-file=${cert}`, `${side}key-file=${key}`]),
      `--peer-trusted-ca-file=${ca}`,
      ...(verifiesClients ? [`--trusted-ca-file=${ca}`] : []),
    ];
    const args = [
      ...(etcd.command ?? []),
      "--name=m1",
      ...m1.listUrlFlags("https"),
      ...listTlsFlags(isMutual),
    ];
    await lab.start("m1", etcd.etcd, args, { place: m1 }).waitForOutput(READY);
    const files = { ETCDCTL_CACERT: ca, ETCDCTL_CERT: cert, ETCDCTL_KEY: key };
    const adopt = ["adopt", `--server=${fleet.service.url}`, `--endpoints=${m1.clientUrl}`];
    const token = { QUORATE_JOIN_URL: findJoinUrl(await lab.ok(QUORATE, adopt, { place: m1, env: files })) };
    const env = { ...files, ...token };
    await lab.ok(QUORATE, ["resize", "2"], { place: m1, env });

    const scheme = "https";
    if (isMutual) {
      await expectRejection(m2, { env: token }, /m1 uses another CA.*new join URL.*--peer-trusted-ca-file/s);
      await expectRejection(
        m2,
        { scheme, etcdFlags: listTlsFlags(false), env },
        /without client authentication, but m1/,
      );
    }
    await m2.start({ scheme, etcdFlags: listTlsFlags(isMutual), env }).waitForOutput(PROMOTED);
    const list = [`--endpoints=${m1.clientUrl}`, "member", "list"];
    expect(await lab.ok(etcd.etcdctl, list, { place: m1, env: files })).toContain(m2.peerUrl);
  },
);
