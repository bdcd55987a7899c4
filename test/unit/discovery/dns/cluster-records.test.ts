import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { buildClusterRecords, listClusterNames, type Site } from "#discovery/dns/cluster-records.ts";
import { isName } from "#discovery/dns/zone.ts";
import type { OpenCluster } from "#discovery/rules/cluster.ts";
import { toPublishedCluster } from "#discovery/rules/dns/dns-records.ts";
import { FakeDiscovery } from "../support/fake-discovery.ts";

const site: Site = { origin: "t.zone", labels: "id", taken: new Set(["ns.t.zone"]), clientPort: 2379 };

function buildCluster(size: number, values: readonly string[]): OpenCluster {
  const discovery = new FakeDiscovery();
  let cluster = discovery.create("t", { size });
  for (const value of values) cluster = discovery.register("t", value);
  return cluster;
}

test("the TXT record says that the names expire, unless the token is permanent", () => {
  const readTxt = (expiresAt: number | undefined) =>
    buildClusterRecords(toPublishedCluster({ ...buildCluster(1, []), expiresAt }), site).find(
      ({ type }) => type === "TXT",
    )?.data;
  expect(readTxt(1000)).toEqual([["size=1", "registered=0", "sealed=false", "expires=true"]]);
  expect(readTxt(undefined)).toEqual([["size=1", "registered=0", "sealed=false"]]);
});

test.for(["open", "signed"] as const)(
  "an incomplete %s token has its members' addresses, but no server records under any name",
  (kind) => {
    const listNames = (size: number): string[] => {
      const published = toPublishedCluster(buildCluster(size, ["a=https://10.0.0.1:2380"]));
      return buildClusterRecords({ ...published, kind, settings: { srvName: "blue" } }, site)
        .map(({ name }) => name.replace(/\..*/, ""))
        .filter((label) => /^(_etcd-server|a1$)/.test(label));
    };
    expect(listNames(2)).toEqual(["a1"]);
    expect(listNames(1)).toEqual(["_etcd-server-ssl", "_etcd-server-ssl-blue", "a1"]);
  },
);

test.each([
  ["127.0.0.1:11380 127.0.0.1:12380", undefined, [11379, 12379]],
  ["127.0.0.1:11380 127.0.0.1:12380", 4001, [4001, 4001]],
  ["10.0.0.1:2380 10.0.0.1:2381", undefined, [2379, 2379]],
  ["10.0.0.1:7001 10.0.0.2:7001", undefined, [2379, 2379]],
  ["127.0.0.1:7001", undefined, [2379]],
])(
  "the members at %s, with the token's client port %s, get the client ports %j",
  (peers, clientPort, ports) => {
    const values = peers.split(" ").map((peer, at) => `m${at}=http://${peer}`);
    const published = toPublishedCluster({
      ...buildCluster(values.length, values),
      settings: { clientPort },
    });
    const clients = buildClusterRecords(published, site).find(
      ({ name }) => name === "_etcd-client._tcp.t.zone",
    );
    expect(clients?.data).toMatchObject(ports.map((port) => ({ port })));
  },
);

const host = fc.oneof(
  fc.ipV4(),
  fc.ipV6().map((address) => `[${address}]`),
  fc.constantFrom("a.example", "A.Example", "localhost", "x_y", "ns.t.zone", "a2.t.zone"),
);
const url = fc
  .tuple(fc.constantFrom("http", "https"), host, fc.constantFrom(2380, 2381))
  .map(([scheme, name, port]) => `${scheme}://${name}:${port}`);
const memberName = fc.constantFrom("infra0", "Infra0", "ns", "a1", "a2", "b_c", "d.e", "*", "");
const value = fc
  .tuple(memberName, fc.array(url, { minLength: 1, maxLength: 3 }))
  .map(([name, urls]) => urls.map((each) => `${name}=${each}`).join(","));
const cluster = fc
  .tuple(fc.integer({ min: 1, max: 5 }), fc.array(value, { maxLength: 7 }))
  .map(([size, values]) => buildCluster(size, values));
const labels = fc.constantFrom("id" as const, "name" as const);

describe("a cluster's records, for any registrations,", () => {
  test("have at most one server and one client SRV name, both of the same scheme, beside those of confd", async () => {
    await fc.assert(
      fc.property(cluster, labels, (given, style) => {
        const names = buildClusterRecords(toPublishedCluster(given), { ...site, labels: style }).flatMap(
          (set) => (set.type === "SRV" ? [set.name.split(".")[0]] : []),
        );
        const servers = (name: string): string[] => (given.sealedIndex === undefined ? [] : [name]);
        expect([
          [],
          [...servers("_etcd-server"), "_etcd-client", "_etcd", "_etcdv3"],
          [...servers("_etcd-server-ssl"), "_etcd-client-ssl", "_etcd", "_etcdv3"],
        ]).toContainEqual(names);
      }),
      { numRuns: 2000 },
    );
  });

  test("form unique, non-empty sets with valid names and no duplicates", async () => {
    await fc.assert(
      fc.property(cluster, labels, (given, style) => {
        const sets = buildClusterRecords(toPublishedCluster(given), { ...site, labels: style });
        const keys = sets.map((set) => `${set.name.toLowerCase()} ${set.type}`);
        expect(new Set(keys).size).toBe(keys.length);
        for (const set of sets) {
          expect(isName(set.name)).toBe(true);
          expect(new Set(set.data.map((data) => JSON.stringify(data).toLowerCase())).size).toBe(
            set.data.length,
          );
          expect(set.data.length).toBeGreaterThan(0);
          expect(set.name.toLowerCase()).not.toBe("ns.t.zone");
        }
      }),
      { numRuns: 2000 },
    );
  });

  test("have an address for every generated SRV target, and for no other name than client.DOMAIN", async () => {
    await fc.assert(
      fc.property(cluster, labels, (given, style) => {
        const sets = buildClusterRecords(toPublishedCluster(given), { ...site, labels: style });
        const advertised = given.members.flatMap((member) => member.peerUrls.join(" ").toLowerCase());
        const owners = sets.flatMap((set) =>
          set.type === "A" || set.type === "AAAA" ? [set.name.toLowerCase()] : [],
        );
        const targets = sets.flatMap((set) =>
          set.type === "SRV" ? set.data.map((srv) => srv.target.toLowerCase()) : [],
        );
        const ours = targets.filter(
          (target) => target.endsWith(".t.zone") && !advertised.some((urls) => urls.includes(`/${target}:`)),
        );
        for (const target of ours) expect(owners).toContain(target);
        for (const owner of owners) expect([...targets, "client.t.zone"]).toContain(owner);
      }),
      { numRuns: 2000 },
    );
  });

  test("all have a short TTL until the token is complete, and afterwards a long one unless clients read them", async () => {
    await fc.assert(
      fc.property(cluster, (given) => {
        for (const { name, ttl } of buildClusterRecords(toPublishedCluster(given), site)) {
          const longTtl = /^(?:client\.|_etcd(?:-client|v3|\.))/.test(name) ? 30 : 300;
          expect(ttl).toBe(given.sealedIndex === undefined ? 2 : longTtl);
        }
      }),
    );
  });
});

test("a cluster whose domain is too long for SRV names keeps the records that fit", () => {
  const origin = `${"a".repeat(60)}.${"b".repeat(60)}.${"c".repeat(60)}.${"d".repeat(60)}`;
  const sets = buildClusterRecords(toPublishedCluster(buildCluster(1, ["m=http://10.0.0.1:2380"])), {
    ...site,
    origin,
  });
  expect(sets.map((set) => [set.type, set.name.length])).toEqual([
    ["TXT", 243],
    ["A", 246],
    ["A", 250],
  ]);
  expect(listClusterNames(origin)).toEqual([origin]);
});
