/**
 * Unmodified etcd and etcdctl find their cluster by DNS alone: in a network namespace whose `resolv.conf` points at
 * quorate on port 53, with the addresses of the etcd documents' example.
 */
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import {
  type EtcdBinaries,
  etcd35,
  type Found,
  findProgram,
  QUORATE,
  quorateNode,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { type Member, PATIENT, startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { type Lab, openLab, type Place } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";

const DOMAIN = "example.com";
const ELSEWHERE = "elsewhere.test";
const NODES = [
  { name: "infra0", address: "10.0.1.10" },
  { name: "infra1", address: "10.0.1.11" },
  { name: "infra2", address: "10.0.1.12" },
] as const;
const NAMES: readonly string[] = NODES.map(({ name }) => name);
const CLIENT_PORT = 2379;
const PEER_PORT = 2380;

const withNamespace = <T>(found: Found<T>): Found<readonly [T, string]> =>
  namespaces.type === "missing" ? namespaces : requireBoth(found, findProgram("dig"));

interface Site {
  readonly place: Place;
  readonly service: Quorate;
  /** Runs `dig` and returns its output without the column padding. */
  dig(...args: readonly string[]): Promise<string[]>;
}

/** A namespace with the example's addresses, where quorate is the resolver. */
async function openSite(lab: Lab): Promise<Site> {
  const place = await openNamespace(lab, {
    addresses: NODES.map(({ address }) => address),
    nameserver: "127.0.0.1",
    // These names are not served by quorate.
    hosts: NODES.map(({ name, address }) => `${address} ${name}.${ELSEWHERE}`),
  });
  const flags = ["--dns-allow-domain", DOMAIN];
  const service = await Quorate.start(lab, { place, flags, port: 8087, dns: "127.0.0.1:53" });
  return {
    place,
    service,
    dig: async (...args) => {
      const text = await lab.ok("dig", ["+noall", "+answer", ...args], { place });
      return text.split("\n").map((line) => line.replace(/\s+/g, " "));
    },
  };
}

/** Creates a token that lists the three nodes, and returns its discovery URL. */
async function createDnsToken({ service }: Site, scheme: "http" | "https", more = ""): Promise<string> {
  const members = NODES.map(({ name, address }) => `member=${name}=${scheme}://${address}:${PEER_PORT}`);
  return service.newToken(`size=3&${members.join("&")}${more}`);
}

interface StartOptions {
  readonly flags: readonly string[];
  /** The program of the first node, if it differs. */
  readonly first?: EtcdBinaries;
  readonly scheme?: "http" | "https";
  /** If set, nodes advertise names in this domain instead of their addresses. */
  readonly domain?: string;
}

/** The three nodes of the example, each with its own address. */
async function startAll(
  lab: Lab,
  etcd: EtcdBinaries,
  { place }: Site,
  { domain, scheme = "http", flags, first = etcd }: StartOptions,
): Promise<Member[]> {
  const started = NODES.map(({ name, address }, at) => {
    const advertised = domain === undefined ? address : `${name}.${domain}`;
    const ports = { clientPort: CLIENT_PORT, peerPort: PEER_PORT };
    return startMember(lab, at === 0 ? first : etcd, {
      name,
      host: address,
      advertised,
      scheme,
      place,
      flags,
      ...ports,
    });
  });
  const members = await Promise.all(started);
  await waitUntilReady(members);
  return members;
}

/** Puts and gets with an etcdctl that knows only the domain. Returns the sorted names that `quorate ctl` lists. */
async function checkAndListNames(
  lab: Lab,
  etcd: EtcdBinaries,
  { place }: Site,
  domain: string,
  ...flags: readonly string[]
): Promise<string[]> {
  const found = ["--discovery-srv", domain, ...flags];
  const ctl = (...args: readonly string[]): Promise<string> =>
    lab.ok(etcd.etcdctl, [...found, ...PATIENT[3], ...args], { place, env: { ETCDCTL_API: "3" } });
  expect(await ctl("put", "greeting", "hello")).toBe("OK");
  expect(await ctl("get", "--print-value-only", "greeting")).toBe("hello");
  return listNames(lab, place, ...found);
}

/** Lists the members with `quorate ctl`. The dial timeout also limits the request to a discovery URL. */
async function listNames(lab: Lab, place: Place, ...flags: readonly string[]): Promise<string[]> {
  const text = await lab.ok(
    QUORATE,
    ["ctl", "--dial-timeout=60s", ...flags, "member", "list", "-w", "json"],
    { place },
  );
  const { members } = JSON.parse(text) as { readonly members: readonly { readonly name: string }[] };
  return members.map(({ name }) => name).toSorted();
}

test("etcd 3.5 bootstraps from http SRV records, as etcd's documentation shows", async (context) => {
  const [lab, [etcd]] = openLab(context, withNamespace(etcd35));
  const site = await openSite(lab);
  await createDnsToken(site, "http", `&domain=${DOMAIN}`);

  expect((await site.dig("SRV", `_etcd-server._tcp.${DOMAIN}`)).toSorted()).toEqual([
    `_etcd-server._tcp.${DOMAIN}. 30 IN SRV 0 1 2380 infra0.${DOMAIN}.`,
    `_etcd-server._tcp.${DOMAIN}. 30 IN SRV 0 1 2380 infra1.${DOMAIN}.`,
    `_etcd-server._tcp.${DOMAIN}. 30 IN SRV 0 1 2380 infra2.${DOMAIN}.`,
  ]);
  expect(await site.dig(...NODES.map(({ name }) => `${name}.${DOMAIN}`))).toEqual(
    NODES.map(({ name, address }) => `${name}.${DOMAIN}. 30 IN A ${address}`),
  );
  expect(await site.dig("SRV", `_etcd-server-ssl._tcp.${DOMAIN}`)).toEqual([""]);

  await startAll(lab, etcd, site, { domain: DOMAIN, flags: ["-discovery-srv", DOMAIN] });
  expect(await checkAndListNames(lab, etcd, site, DOMAIN)).toEqual(NAMES);
});

test("etcd 3.5 bootstraps from a token's own domain while advertising IP addresses", async (context) => {
  const [lab, [etcd]] = openLab(context, withNamespace(etcd35));
  const site = await openSite(lab);
  const domain = await site.service.fetchDomain(await createDnsToken(site, "http"));
  await startAll(lab, etcd, site, { flags: ["-discovery-srv", domain] });
  expect(await checkAndListNames(lab, etcd, site, domain)).toEqual(NAMES);
});

test.for(selectPrograms("etcd 3.7", "etcd 3.6", "etcd 3.5"))(
  "%s and a quorate node bootstrap together from SRV records",
  async ([, found], context) => {
    const [lab, [[etcd, first]]] = openLab(context, withNamespace(requireBoth(found, quorateNode)));
    const site = await openSite(lab);
    await createDnsToken(site, "http", `&domain=${DOMAIN}`);
    await startAll(lab, etcd, site, { first, domain: DOMAIN, flags: ["-discovery-srv", DOMAIN] });
    expect(await checkAndListNames(lab, first, site, DOMAIN)).toEqual(NAMES);
  },
);

test.for(["node", "join"])(
  "quorate %s warns if the SRV records list two members, but not three",
  async (command, context) => {
    const [lab, [etcd]] = openLab(context, withNamespace(etcd35));
    const site = await openSite(lab);
    const members = NODES.map(({ name, address }) => `member=${name}=http://${address}:${PEER_PORT}`);
    const program = {
      ...etcd,
      etcd: QUORATE,
      command: command === "node" ? ["node"] : ["join", "--", etcd.etcd],
    };
    for (const size of [2, 3]) {
      const token = await site.service.newToken(`size=${size}&${members.slice(0, size).join("&")}`);
      const flags = ["--discovery-srv", await site.service.fetchDomain(token)];
      const { name, address: host } = NODES[size - 2] ?? NODES[0];
      const member = await startMember(lab, program, {
        name,
        host,
        peerPort: PEER_PORT,
        place: site.place,
        flags,
      });
      await member.program.waitForOutput(/starting local member/);
      expect(member.program.output.includes("even number of members, so a record may be missing")).toBe(
        size === 2,
      );
    }
  },
);

test.for(selectPrograms("etcd 3.5", "etcd 3.4"))(
  "while an open token is incomplete, %s exits instead of founding a smaller cluster, and quorate waits",
  async ([, found], context) => {
    const [lab, [[[etcd, quorate], latest]]] = openLab(
      context,
      withNamespace(requireBoth(requireBoth(found, quorateNode), etcd35)),
    );
    const { place, service } = await openSite(lab);
    const url = await service.newToken(`size=3&domain=${DOMAIN}`);
    const register = ({ name, address }: (typeof NODES)[number]): Promise<string> => {
      const value = `value=${name}=http://${address}:${PEER_PORT}`;
      return service.curl("--fail-with-body", "-XPUT", "-d", value, `${url}/a${name.at(-1)}`);
    };
    const start = (program: EtcdBinaries, { name, address: host }: (typeof NODES)[number]): Promise<Member> =>
      startMember(lab, program, {
        name,
        host,
        advertised: `${name}.${DOMAIN}`,
        place,
        clientPort: CLIENT_PORT,
        peerPort: PEER_PORT,
        flags: ["--discovery-srv", DOMAIN],
      });
    const [first, second, third] = NODES;
    await register(first);
    const early = await start(etcd, first);
    expect(await early.program.waitForExit()).toMatchObject({ code: 1 });
    expect(early.program.output).toContain("error querying DNS SRV records");

    await register(second);
    const agent = { ...latest, etcd: QUORATE, command: ["join", "--", latest.etcd] };
    const waiting = [await start(quorate, second), await start(agent, third)];
    for (const { program } of waiting) await program.waitForOutput(/token is complete \(2 of 3 registered\)/);
    await register(third);
    // etcd 3.4 cannot boot from http records.
    await waitUntilReady([await start(latest, first), ...waiting]);
    expect(await listNames(lab, place, "--discovery-srv", DOMAIN)).toEqual(NAMES);
  },
);

test("with both http and https SRV records, etcd 3.5 merges them into one member, and quorate rejects them", async (context) => {
  const needed = requireBoth(requireBoth(etcd35, quorateNode), findProgram("dnsmasq"));
  const [lab, [[[etcd, quorate], dnsmasq]]] = openLab(context, withNamespace(needed));
  const [{ name, address }, { name: other }] = NODES;
  const records = NODES.map((node) => `--host-record=${node.name}.${DOMAIN},${node.address}`);
  const place = await openNamespace(lab, { addresses: [address], nameserver: "127.0.0.1" });
  for (const [service, port] of [
    ["etcd-server", 2380],
    ["etcd-server-ssl", 2381],
  ])
    for (const node of [name, other])
      records.push(`--srv-host=_${service}._tcp.${DOMAIN},${node}.${DOMAIN},${port}`);
  const alone = ["--keep-in-foreground", "--user=root", "--pid-file=", "--no-resolv", "--log-facility=-"];
  await lab.start("dnsmasq", dnsmasq, [...alone, ...records], { place }).waitForOutput(/started/);
  const start = (kind: EtcdBinaries): Promise<Member> =>
    startMember(lab, kind, {
      name,
      host: address,
      advertised: `${name}.${DOMAIN}`,
      place,
      clientPort: CLIENT_PORT,
      peerPort: PEER_PORT,
      dataDir: join(lab.dir, kind.version),
      flags: ["-discovery-srv", DOMAIN],
    });
  const { program: theirs } = await start(etcd);
  await theirs.waitForOutput(
    new RegExp(`added member.*\\["http://${other}.${DOMAIN}:2380","https://${other}.${DOMAIN}:2381"\\]`),
  );
  await theirs.stop("SIGKILL");
  const { program: ours } = await start(quorate);
  expect(await ours.waitForExit()).toMatchObject({ code: 1 });
  expect(ours.output).toContain(`both _etcd-server-ssl and _etcd-server have records for ${DOMAIN}`);
});

describe.concurrent.each(selectPrograms("etcd 3.4", "etcd 3.5"))("%s", (_name, found) => {
  test.for(["names", "addresses"])("boots from https SRV, advertising %s", async (advertised, context) => {
    const [lab, [etcd]] = openLab(context, withNamespace(found));
    const site = await openSite(lab);
    await createDnsToken(site, "https", `&domain=${DOMAIN}`);
    expect(await site.dig("SRV", `_etcd-server-ssl._tcp.${DOMAIN}`)).toHaveLength(3);
    expect(await site.dig("SRV", `_etcd-server._tcp.${DOMAIN}`)).toEqual([""]);

    const authority = await makeAuthority(lab);
    const names = NODES.flatMap(({ name, address }) => [`DNS:${name}.${DOMAIN}`, `IP:${address}`]);
    const { cert, key } = await authority.issue("node", [`DNS:${DOMAIN}`, ...names]);
    const flags = ["-discovery-srv", DOMAIN, "--cert-file", cert, "--key-file", key];
    flags.push("--peer-cert-file", cert, "--peer-key-file", key);
    flags.push("--peer-trusted-ca-file", authority.ca, "--peer-client-cert-auth");
    const domain = advertised === "names" ? { domain: DOMAIN } : {};
    await startAll(lab, etcd, site, { ...domain, scheme: "https", flags });
    expect(
      await checkAndListNames(
        lab,
        etcd,
        site,
        DOMAIN,
        "--cacert",
        authority.ca,
        "--insecure-discovery=false",
      ),
    ).toEqual(NAMES);
  });

  test.for(["names", "addresses"])(
    "bootstrapped with a token is found by etcdctl --discovery-srv, advertising %s",
    async (advertised, context) => {
      const [lab, [etcd]] = openLab(context, withNamespace(found));
      const site = await openSite(lab);
      const discovery = await site.service.newToken("size=3");
      const named = advertised === "names" ? { domain: ELSEWHERE } : {};
      await startAll(lab, etcd, site, { ...named, flags: ["-discovery", discovery] });

      const zone = await site.service.fetchDomain(discovery);
      const targets = (await site.dig("+short", "SRV", `_etcd-server._tcp.${zone}`)).toSorted();
      expect(targets).toHaveLength(3);
      expect(
        targets.every((target) => target.endsWith(advertised === "names" ? `.${ELSEWHERE}.` : `.${zone}.`)),
      ).toBe(true);
      expect(await checkAndListNames(lab, etcd, site, zone)).toEqual(NAMES);
      expect(await listNames(lab, site.place, "--discovery", discovery)).toEqual(NAMES);
    },
  );
});
