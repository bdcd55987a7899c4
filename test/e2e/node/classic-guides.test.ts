/**
 * Follows the procedures of the guides for etcd 2 and 3.2 in their old spelling, with `quorate node` for etcd and
 * `quorate ctl` for etcdctl. All hosts share one network namespace, whose resolver is the discovery service.
 */
import { statSync } from "node:fs";
import { join } from "node:path";
import { expect, type TestContext, test } from "vitest";
import { QUORATE } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { PATIENT_VARIABLES, READY } from "#test/support/lab/etcd.ts";
import { eventually, retryUntilAccepted, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { type Finished, type Lab, openLab, type Place } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { runDoctor } from "../cli/doctor/examine.ts";

type Variables = Readonly<Record<string, string>>;

const ADDRESSES = { ash: "10.7.0.1", birch: "10.7.0.2", cedar: "10.7.0.3", elm: "10.7.0.4", fir: "10.7.0.5" };
const FOUNDERS = ["ash", "birch", "cedar"] as const;
/** The domain of /etc/hosts. */
const LAN = "lan.test";
/** The domain that only the discovery service knows. */
const ZONE = "forest.test";
const HOSTS = [
  ...Object.entries(ADDRESSES).map(([name, address]) => `${address} ${name}.${LAN}`),
  ...["10.7.0.1", "10.7.0.2", "10.9.9.9", "0.0.0.0"].map((address) => `${address} several.${LAN}`),
  `127.0.1.1 debian.${LAN}`,
  `0.0.0.0 blocked.${LAN}`,
  `10.9.9.9 elsewhere.${LAN}`,
];
/** A member that has only just connected keeps the cluster from changing its members for five seconds. */
const JUST_CONNECTED = /unhealthy cluster/;

/** The four URL flags of a member, all with its host name. */
function formatUrlFlags(host: string, scheme = "http"): string {
  const peer = `${scheme}://${host}:2380`;
  const client = `${scheme}://${host}:2379`;
  return `-listen-peer-urls ${peer} -initial-advertise-peer-urls ${peer} -listen-client-urls ${client} -advertise-client-urls ${client}`;
}

/** Runs command lines whose words are separated by single spaces. */
class Site {
  readonly lab: Lab;
  readonly place: Place;

  private constructor(lab: Lab, place: Place) {
    this.lab = lab;
    this.place = place;
  }

  static async open(context: TestContext): Promise<Site> {
    const [lab] = openLab(context, namespaces);
    const addresses = Object.values(ADDRESSES);
    const network = await openNamespace(lab, { addresses, nameserver: "127.0.0.1", hosts: HOSTS });
    // Entering the namespace resets the working directory, where the members keep their data by default.
    return new Site(lab, { wrap: (command, args) => network.wrap("env", ["-C", lab.dir, command, ...args]) });
  }

  startService(): Promise<Quorate> {
    const flags = ["--dns-allow-domain", ZONE];
    return Quorate.start(this.lab, { place: this.place, flags, port: 8087, dns: "127.0.0.1:53" });
  }

  startNode(flags: string, env: Variables = {}): Program {
    return this.lab.start(`node ${flags}`, QUORATE, ["node", ...flags.split(" ")], {
      place: this.place,
      env,
    });
  }

  /** Starts the founders, and waits until they serve. */
  async found(formatFlags: (name: string) => string, env: Variables = {}): Promise<Program[]> {
    const nodes = FOUNDERS.map((name) => this.startNode(`-name ${name} ${formatFlags(name)}`, env));
    for (const node of nodes) await node.waitForOutput(READY);
    return nodes;
  }

  tryCtl(line: string, variables: Variables = {}): Promise<Finished> {
    const env = { ...PATIENT_VARIABLES, ...variables };
    return this.lab.run(QUORATE, ["ctl", ...line.split(" ")], { place: this.place, env });
  }

  ctl(line: string, variables: Variables = {}): Promise<string> {
    const env = { ...PATIENT_VARIABLES, ...variables };
    return this.lab.ok(QUORATE, ["ctl", ...line.split(" ")], { place: this.place, env });
  }

  curl(line: string): Promise<string> {
    return this.lab.ok("curl", ["-sS", ...line.split(" ")], { place: this.place });
  }

  /** Lists the addresses that listen on a TCP port. */
  async listListeners(port: number): Promise<string[]> {
    const text = await this.lab.ok("ss", ["-Hltn", `sport = :${port}`], { place: this.place });
    return Array.from(text.matchAll(/(\S+):\d+ /g), ([, address = ""]) => address).toSorted();
  }

  /** Waits until `cluster-health` lists this many healthy members, and nothing else but its verdict. */
  async waitUntilHealthy(flags: string, size: number, variables: Variables = {}): Promise<void> {
    const healthy = new RegExp(
      `^(member \\w+ is healthy: got healthy result from \\S+\\n){${size}}cluster is healthy\\n$`,
    );
    await eventually(
      `${size} members are healthy`,
      async () => {
        const { code, output } = await this.tryCtl(`${flags} cluster-health`, variables);
        return (code === 0 && healthy.test(output)) || undefined;
      },
      SLOW_POLL_MS,
    );
  }
}

/** Returns the settings that `member add` tells the operator to export. */
function parseVariables(output: string): Variables {
  return Object.fromEntries(
    Array.from(output.matchAll(/^(ETCD_\w+)="(.*)"$/gm), ([, name = "", value = ""]) => [name, value]),
  );
}

function findId(memberList: string, name: string): string {
  const [, id] = new RegExp(`^(\\w+), started, ${name},`, "m").exec(memberList) ?? [];
  if (id === undefined) throw new Error(`${name} is not in the list:\n${memberList}`);
  return id;
}

test("a static cluster listens on host names, and members are added, moved and removed", async (context) => {
  const site = await Site.open(context);
  const initial = FOUNDERS.map((name) => `${name}=http://${name}.${LAN}:2380`).join(",");
  const [, birch, cedar] = await site.found(
    (name) => `${formatUrlFlags(`${name}.${LAN}`)} -initial-cluster ${initial} -initial-cluster-state new`,
  );
  expect(await site.listListeners(2380)).toEqual([ADDRESSES.ash, ADDRESSES.birch, ADDRESSES.cedar]);
  const peers = { ETCDCTL_PEERS: `http://ash.${LAN}:2379` };
  const ctl = (line: string): Promise<string> => site.ctl(line, peers);
  await site.waitUntilHealthy("--no-sync", 3, peers);
  expect(await site.curl(`ash.${LAN}:2379/v2/keys/tree`)).toContain("start the members with --enable-v2");

  const added = await retryUntilAccepted(JUST_CONNECTED, () => ctl(`member add elm http://elm.${LAN}:2380`));
  expect(await site.tryCtl("cluster-health", peers)).toMatchObject({
    code: 5,
    output: expect.stringMatching(
      /is unreachable: no available published client urls\n.*cluster is degraded/s,
    ),
  });
  // The exported settings include the peer URL, which the flags repeat.
  const elm = site.startNode(formatUrlFlags(`elm.${LAN}`), parseVariables(added));
  await elm.waitForOutput(READY);
  await site.waitUntilHealthy("--no-sync", 4, peers);

  const members = await ctl("member list");
  await retryUntilAccepted(JUST_CONNECTED, () => ctl(`member remove ${findId(members, "elm")}`));
  await elm.waitForExit();
  await site.waitUntilHealthy("--no-sync", 3, peers);

  await ctl(`member update ${findId(members, "cedar")} http://fir.${LAN}:2380`);
  await cedar?.stop();
  const moved = site.startNode(`-name cedar ${formatUrlFlags(`fir.${LAN}`)}`);
  await moved.waitForOutput(READY);
  await site.waitUntilHealthy("--no-sync", 3, peers);
  expect(await ctl("member list")).toContain(`cedar, http://fir.${LAN}:2380, http://fir.${LAN}:2379`);

  await moved.stop("SIGKILL");
  await birch?.stop("SIGKILL");
  const lost = await site.tryCtl("--total-timeout 3s cluster-health", peers);
  expect(lost.code).toBe(5);
  expect(lost.output).toContain(`member ${findId(members, "ash")} is unhealthy`);
  expect(lost.output).toContain(`is unreachable: [http://birch.${LAN}:2379] are all unreachable`);
  expect(lost.output).toContain("cluster is unavailable");
});

test("a cluster forms with a token that is both a flag and a variable, and requires TLS certificates", async (context) => {
  const site = await Site.open(context);
  const token = await (await site.startService()).newToken("size=3");
  const authority = await makeAuthority(site.lab);
  const names = FOUNDERS.flatMap((name) => [`DNS:${name}.${LAN}`, `IP:${ADDRESSES[name]}`]);
  const member = await authority.issue("member", names);
  const client = await authority.issue("client", ["DNS:client.test"]);
  const tls = ["-", "-peer-"]
    .map(
      (side) =>
        `${side}ca-file=${authority.ca} ${side}cert-file=${member.cert} ${side}key-file=${member.key}`,
    )
    .join(" ");
  await site.found((name) => `${formatUrlFlags(`${name}.${LAN}`, "https")} ${tls} -discovery ${token}`, {
    ETCD_DISCOVERY: token,
  });

  const url = `https://ash.${LAN}:2379`;
  const files = `--ca-file=${authority.ca} --cert-file=${client.cert} --key-file=${client.key}`;
  expect((await site.ctl(`-C ${url} ${files} member list`)).split("\n")).toHaveLength(3);
  await site.waitUntilHealthy("--no-sync", 3, {
    ETCDCTL_ENDPOINT: url,
    ETCDCTL_CA_FILE: authority.ca,
    ETCDCTL_CERT_FILE: client.cert,
    ETCDCTL_KEY_FILE: client.key,
  });
  for (const port of [2379, 2380]) {
    const request = `--cacert ${authority.ca} https://ash.${LAN}:${port}/version`;
    expect(await site.curl(`--cert ${member.cert} --key ${member.key} ${request}`)).toContain("etcdserver");
    await expect(site.curl(request)).rejects.toThrow(/curl: \((?:35|52|55|56)\)/);
  }
});

test("a cluster forms from SRV records and listens on their host names, and so does its proxy", async (context) => {
  const site = await Site.open(context);
  const listed = FOUNDERS.map((name) => `member=${name}=http://${ADDRESSES[name]}:2380`);
  await (await site.startService()).newToken(`size=3&domain=${ZONE}&${listed.join("&")}`);
  await site.found(
    (name) => `-discovery-srv ${ZONE} -initial-cluster-token woods ${formatUrlFlags(`${name}.${ZONE}`)}`,
  );
  await site.waitUntilHealthy(`-D ${ZONE}`, 3);
  expect(await site.listListeners(2379)).toEqual([ADDRESSES.ash, ADDRESSES.birch, ADDRESSES.cedar]);

  const proxy = site.startNode(`-proxy on -discovery-srv ${ZONE} -listen-client-urls http://elm.${LAN}:2379`);
  await proxy.waitForOutput(/"client-urls"/);
  expect(await site.ctl(`--peers http://elm.${LAN}:2379 put tree elm`)).toBe("OK");
});

test("a backup of a running node moves its v2 and v3 keys to a new cluster", async (context) => {
  const site = await Site.open(context);
  const initial = FOUNDERS.map((name) => `${name}=http://${name}.${LAN}:2380`).join(",");
  const nodes = await site.found(
    (name) => `${formatUrlFlags(`${name}.${LAN}`)} -initial-cluster ${initial} -enable-v2 -snapshot-count 5`,
  );
  await site.ctl(`-C ash.${LAN}:2379 put early v3`);
  await site.curl(`ash.${LAN}:2379/v2/keys/leaf[1-12] -XPUT -d value=green`);
  await nodes[0]?.waitForOutput(/saved snapshot/);
  await site.ctl(`-C ash.${LAN}:2379 put late v3`);
  await site.curl(`ash.${LAN}:2379/v2/keys/last -XPUT -d value=v2`);

  const backup = "backup --data-dir ash.etcd -backup-dir copy";
  expect(await site.ctl(backup)).toBe("");
  for (const folder of ["copy", "copy/member"])
    expect(statSync(join(site.lab.dir, folder)).mode & 0o777).toBe(0o700);
  expect(await site.tryCtl(backup)).toMatchObject({ code: 1, output: expect.stringContaining("not empty") });

  // The old cluster is still running, and must not be disturbed.
  const flags = `-name elm -data-dir copy ${formatUrlFlags(`elm.${LAN}`)} -enable-v2`;
  const forced = site.startNode(`${flags} -force-new-cluster`);
  await forced.waitForOutput(READY);
  const ctl = (line: string): Promise<string> => site.ctl(`-C elm.${LAN}:2379 ${line}`);
  await ctl(`member update ${findId(await ctl("member list"), "elm")} http://elm.${LAN}:2380`);
  await forced.stop();
  await site.startNode(flags).waitForOutput(READY);
  const added = await ctl(`member add fir http://fir.${LAN}:2380`);
  await site
    .startNode(`${formatUrlFlags(`fir.${LAN}`)} -enable-v2`, parseVariables(added))
    .waitForOutput(READY);

  await site.waitUntilHealthy(`-C elm.${LAN}:2379`, 2);
  await site.waitUntilHealthy(`-C ash.${LAN}:2379`, 3);
  expect(await site.ctl(`-C fir.${LAN}:2379 get a z`)).toBe("early\nv3\nlate\nv3");
  expect(await site.curl(`fir.${LAN}:2379/v2/keys/leaf1?quorum=true`)).toContain('"value":"green"');
  expect(await site.curl(`fir.${LAN}:2379/v2/keys/last?quorum=true`)).toContain('"value":"v2"');
});

test("a host name opens only this machine's addresses for it, and doctor predicts the result", async (context) => {
  const site = await Site.open(context);
  const formatFlags = (host: string): string =>
    `-name ${host} -data-dir ${host} ${formatUrlFlags(`${host}.${LAN}`)}`;
  const examine = (program: string, host: string) =>
    runDoctor(site.lab, ["--", ...`${program} ${formatFlags(host)}`.split(" ")], { place: site.place });

  for (const [host, addresses, findings] of [
    ["several", [ADDRESSES.ash, ADDRESSES.birch], []],
    ["debian", ["127.0.1.1"], ["address_unreachable"]],
  ] as const) {
    const codes = Object.keys(await examine("quorate node", host));
    expect(codes.filter((code) => /listen|address|advertised|flags|port/.test(code))).toEqual(findings);
    const node = site.startNode(formatFlags(host));
    await node.waitForOutput(READY);
    expect(await site.listListeners(2379)).toEqual(addresses);
    expect(await site.listListeners(2380)).toEqual(addresses);
    expect(node.output.includes("resolves only to loopback")).toBe(host === "debian");
    await node.stop();
  }
  for (const host of ["blocked", "elsewhere", "unknown"]) {
    const { listen_failed: predicted = expect.unreachable() } = await examine("quorate node", host);
    const node = site.startNode(formatFlags(host));
    expect(await node.waitForExit()).toMatchObject({ code: 1 });
    expect(node.output).toContain(predicted);
  }

  const rejected = "expected IP in URL for binding";
  expect((await examine("etcd", "ash"))["flags_refused"]).toContain(rejected);
  const agent = `join --discovery http://127.0.0.1:1/token -- quorate node ${formatFlags("ash")}`;
  expect((await site.lab.run(QUORATE, agent.split(" "), { place: site.place })).output).toContain(rejected);
});

test("the cluster of `quorate up` takes v2 keys, also through its proxy", async (context) => {
  const { lab, place } = await Site.open(context);
  const script =
    "curl -s 127.0.0.1:2379/v2/keys/message -XPUT -d value=hello; curl -s 127.0.0.1:2389/v2/keys/message";
  const output = await lab.ok(QUORATE, ["up", "--size=1", "--extra=1", "--port=2379", "--exec", script], {
    place,
  });
  expect(output).toMatch(/"action":"set".*"action":"get".*"value":"hello"/s);
});
