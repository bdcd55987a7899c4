/**
 * quorate nodes and real etcds bootstrap together with tokens (ours and others') and DNS. Surplus nodes become proxies.
 * The other tests cover static lists.
 */
import { describe, expect, test } from "vitest";
import {
  type EtcdBinaries,
  etcd34,
  type Found,
  quorateNode,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import {
  etcdctl,
  type Member,
  PATIENT,
  PROXY_READY,
  READY,
  startMember,
  startSingleMember,
  waitUntilReady,
} from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { prepareCustomToken, Quorate } from "#test/support/lab/quorate.ts";
import { shareAcrossTests } from "#test/support/lab/shared.ts";

const sharedService = shareAcrossTests((lab) => Quorate.start(lab));

const NAMES = ["m1", "m2", "m3"];

/** Reads a key through this member. Without `--no-sync`, etcdctl would ask a random member. */
function readWithQuorum(lab: Lab, etcd: EtcdBinaries, { clientUrl }: Member, key: string): Promise<string> {
  return etcdctl(lab, etcd, [clientUrl], "2", "--no-sync", "get", "--quorum", key);
}

/** Puts a value through the first member and gets it from all. Returns the sorted names that all of them list. */
async function checkAndListNames(
  lab: Lab,
  etcd: EtcdBinaries,
  members: readonly Member[],
): Promise<string[]> {
  const first = members[0]?.clientUrl ?? "";
  await etcdctl(lab, etcd, [first], "2", "set", "/greeting", `from ${first}`);
  // A member list is local, and is current only after a quorum read from the same member.
  for (const member of members)
    expect(await readWithQuorum(lab, etcd, member, "/greeting")).toBe(`from ${first}`);
  const lists = await Promise.all(
    members.map(async ({ clientUrl }) =>
      parseNames(await etcdctl(lab, etcd, [clientUrl], "2", "member", "list")),
    ),
  );
  for (const list of lists) expect(list).toEqual(lists[0]);
  return lists[0] ?? [];
}

/** Returns the sorted names in the output of `etcdctl member list`. */
function parseNames(text: string): string[] {
  return [...text.matchAll(/name=(\S+)/g)].flatMap(([, name]) => name ?? []).toSorted();
}

/** Starts five nodes with a token of size 3, and returns the names of those that became members. */
async function bootstrapWithToken(
  lab: Lab,
  etcd: EtcdBinaries,
  discovery: string,
  kinds: readonly EtcdBinaries[],
  extra: EtcdBinaries,
): Promise<string[]> {
  const flags = ["-discovery", discovery];
  const members = await Promise.all(
    kinds.map(async (kind, at) => startMember(lab, kind, { name: `m${at + 1}`, flags })),
  );
  await waitUntilReady(members);
  const names = await checkAndListNames(lab, etcd, members);

  const proxy = await startMember(lab, extra, { name: "proxy", flags });
  await proxy.program.waitForOutput(PROXY_READY);
  await etcdctl(lab, etcd, [proxy.clientUrl], "2", "--no-sync", "set", "/by-proxy", "hello");
  for (const member of members) expect(await readWithQuorum(lab, etcd, member, "/by-proxy")).toBe("hello");
  const late = await startMember(lab, extra, {
    name: "late",
    flags: [...flags, "--discovery-fallback", "exit"],
  });
  expect(await late.program.waitForExit()).toMatchObject({ code: 1 });
  expect(late.program.output).toContain("discovery: cluster is full");

  // After a restart, neither a member nor a proxy needs discovery.
  const [restarted] = members;
  if (restarted === undefined) throw new Error("no members");
  for (const [one, kind, line] of [
    [restarted, kinds[0], READY],
    [proxy, extra, PROXY_READY],
  ] as const) {
    await one.program.stop("SIGTERM");
    const again = await startMember(lab, kind ?? extra, { ...one, flags });
    await again.program.waitForOutput(line);
    expect(await etcdctl(lab, etcd, [again.clientUrl], "2", "--no-sync", "get", "/by-proxy")).toBe("hello");
  }
  return names;
}

describe("bootstrap with a discovery token forms a cluster of", () => {
  test("a node and two members of etcd through the v2 keys of an etcd", async (context) => {
    const [lab, [etcd, node]] = openLab(context, requireBoth(etcd34, quorateNode));
    const keeper = await startSingleMember(lab, etcd, "keeper");
    const discovery = await prepareCustomToken(lab, keeper.clientUrl, "my-cluster", 3);
    expect(await bootstrapWithToken(lab, etcd, discovery, [node, etcd, etcd], node)).toEqual(NAMES);
  });

  test("three real etcd members through the v2 keys of a node", async (context) => {
    const [lab, [etcd, node]] = openLab(context, requireBoth(etcd34, quorateNode));
    const keeper = await startSingleMember(lab, node, "keeper");
    const discovery = await prepareCustomToken(lab, keeper.clientUrl, "my-cluster", 3);
    const flags = ["-discovery", discovery];
    const members = await Promise.all(NAMES.map(async (name) => startMember(lab, etcd, { name, flags })));
    await waitUntilReady(members);
    expect(await checkAndListNames(lab, etcd, members)).toEqual(NAMES);
  });

  test.for(selectPrograms("etcd 3.5", "etcd 3.4", "quorate node"))(
    "a node and two members of %s through quorate serve",
    async ([_name, found], context) => {
      const [lab, [[etcd, theirs], node]] = openLab(
        context,
        requireBoth(requireBoth(etcd34, found), quorateNode),
      );
      const service = await sharedService(lab);
      const discovery = await service.newToken("size=3");
      expect(await bootstrapWithToken(lab, etcd, discovery, [node, theirs, theirs], node)).toEqual(NAMES);
      expect(await service.status(discovery)).toMatchObject({ size: 3, missing: 0 });
    },
  );
});

describe("bootstrap with DNS SRV forms a cluster of", () => {
  const NODES = [
    ["infra0", "10.0.1.10"],
    ["infra1", "10.0.1.11"],
    ["infra2", "10.0.1.12"],
  ] as const;
  const withNamespace = <T>(found: Found<T>): Found<T> =>
    namespaces.type === "missing" ? namespaces : found;

  test.for(selectPrograms("etcd 3.5", "quorate node"))(
    "two nodes and a member of %s",
    async ([_name, found], context) => {
      const [lab, [[etcd, theirs], node]] = openLab(
        context,
        withNamespace(requireBoth(requireBoth(etcd34, found), quorateNode)),
      );
      const addresses = NODES.map(([, address]) => address);
      const place = await openNamespace(lab, { addresses, nameserver: "127.0.0.1" });
      const dnsFlags = ["--dns-allow-domain", "example.com"];
      const service = await Quorate.start(lab, { place, flags: dnsFlags, port: 8087, dns: "127.0.0.1:53" });
      const listed = NODES.map(([name, address]) => `member=${name}=http://${address}:2380`).join("&");
      await service.newToken(`size=3&${listed}&domain=example.com`);
      const members = await Promise.all(
        NODES.map(async ([name, host], at) => {
          const advertised = `${name}.example.com`;
          const flags = ["-discovery-srv", "example.com"];
          const ports = { clientPort: 2379, peerPort: 2380 };
          return startMember(lab, at === 1 ? theirs : node, {
            name,
            host,
            advertised,
            place,
            flags,
            ...ports,
          });
        }),
      );
      await waitUntilReady(members);
      const ctl = async (...args: readonly string[]): Promise<string> =>
        lab.ok(
          etcd.etcdctl,
          ["--discovery-srv", "example.com", "--insecure-discovery", ...PATIENT[2], ...args],
          {
            place,
            env: { ETCDCTL_API: "2" },
          },
        );
      expect(await ctl("set", "/greeting", "hello")).toBe("hello");
      expect(await ctl("get", "--quorum", "/greeting")).toBe("hello");
      // etcdctl asks a random member, which may not have applied all names yet.
      await expect
        .poll(async () => parseNames(await ctl("member", "list")))
        .toEqual(NODES.map(([name]) => name));
    },
  );
});
