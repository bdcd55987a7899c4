/** The client records of a token, and `client.DOMAIN`, as a resolver and `?status` show them. */
import { expect, test } from "vitest";
import { buildClusterRecords } from "#discovery/dns/cluster-records.ts";
import { toPublishedCluster } from "#discovery/rules/dns/dns-records.ts";
import { listMembers, newDnsCluster } from "../support/make.ts";
import { startService } from "../support/start-service.ts";

const noRecords = (): never[] => [];

async function open(query: string, flags: readonly string[] = []) {
  const { url: base, resolver, admin } = await startService(["--dns-allow-domain=example.com", ...flags]);
  const url = await (await fetch(`${base}/new?${query}`)).text();
  const domain = await admin.domain(url);
  return {
    domain,
    readStatus: () => admin.status(url),
    register: (id: string, value: string) =>
      fetch(`${url}/${id}`, { method: "PUT", body: new URLSearchParams({ value }) }),
    findSrv: (service: string) => resolver.resolveSrv(`${service}._tcp.${domain}`).catch(noRecords),
    findAddresses: () => resolver.resolve4(`client.${domain}`, { ttl: true }).catch(noRecords),
  };
}

test.for([
  ["http", "https", "_etcd-client-ssl", "_etcd-client"],
  ["https", "http", "_etcd-client", "_etcd-client-ssl"],
  ["https", "", "_etcd-client-ssl", "_etcd-client"],
] as const)(
  "with %s peers and client-scheme=%s, clients find %s and not %s",
  async ([peers, scheme, present, absent]) => {
    const { domain, findSrv, readStatus } = await open(
      `member=a=${peers}://10.0.0.1:2380&client-scheme=${scheme}`,
    );
    expect(await findSrv(present)).toMatchObject([
      { name: `a.${domain}`, port: 2379, priority: 0, weight: 1 },
    ]);
    expect(await findSrv(absent)).toEqual([]);
    expect(await readStatus()).toMatchObject({
      client_scheme: scheme || peers,
      client_url: `${scheme || peers}://client.${domain}:2379`,
    });
  },
);

test("client.DOMAIN of a complete open token has the founders' addresses, for 30 seconds", async () => {
  const { register, findAddresses, readStatus, domain } = await open(
    "size=2&client-scheme=https&client-port=4001",
  );
  expect((await readStatus()).client_url_problem).toBe("no member is published yet");
  for (const n of [1, 2, 3]) await register(`${n}`, `m${n}=http://10.0.0.${n}:2380`);
  expect(await findAddresses()).toEqual([1, 2].map((n) => ({ address: `10.0.0.${n}`, ttl: 30 })));
  expect((await readStatus()).client_url).toBe(`https://client.${domain}:4001`);
});

test("client.DOMAIN leaves out a member that has a host name, and the token warns", async () => {
  const { findAddresses, readStatus } = await open(
    "member=a=http://10.0.0.1:2380&member=b=http://b.elsewhere.test:2380",
  );
  expect(await findAddresses()).toMatchObject([{ address: "10.0.0.1" }]);
  expect((await readStatus()).warnings).toContainEqual(
    expect.stringContaining('client.DOMAIN leaves out "b"'),
  );
});

test.for([
  ["member=b=http://b.elsewhere.test:2380", "a member has the host name b.elsewhere.test"],
  [
    "member=a=http://10.0.0.1:2380&member=b=http://10.0.0.1:2390",
    "do not all have the same client port and scheme",
  ],
] as const)("client.DOMAIN is not published for %s, and the status says why", async ([members, problem]) => {
  const { findAddresses, readStatus } = await open(members);
  expect(await findAddresses()).toEqual([]);
  const status = await readStatus();
  expect([status.client_url, status.client_url_problem]).toEqual([
    undefined,
    expect.stringContaining(problem),
  ]);
});

test("a member that has registered as client keeps that name to itself", async () => {
  const { register, findAddresses, readStatus } = await open("size=2&domain=e.example.com");
  await register("1", "a=http://10.0.0.1:2380");
  await register("2", "Client=http://10.0.0.2:2380");
  expect(await findAddresses()).toMatchObject([{ address: "10.0.0.2" }]);
  expect((await readStatus()).client_url_problem).toBe("client.e.example.com is the host name of a member");
});

test("a name server called client.DOMAIN keeps its own address", async () => {
  const flags = ["--dns-name-server=client.e.example.com", "--dns-name-server-address=192.0.2.53"];
  const { findAddresses, readStatus } = await open(
    "member=a=http://10.0.0.1:2380&domain=e.example.com",
    flags,
  );
  expect(await findAddresses()).toMatchObject([{ address: "192.0.2.53" }]);
  expect((await readStatus()).client_url_problem).toContain("belongs to a name server");
});

test.for([
  [["m1"], ["10.0.0.2"]],
  [
    ["m1", "m2"],
    ["10.0.0.1", "10.0.0.2"],
  ],
] as const)(
  "with the unhealthy members %j, client.DOMAIN has %j, like the SRV records",
  ([unhealthyIds, addresses]) => {
    const cluster = { ...toPublishedCluster(newDnsCluster(listMembers(1, 2))), unhealthyIds };
    const sets = buildClusterRecords(cluster, {
      origin: "zone",
      labels: "id",
      taken: new Set(),
      clientPort: 2379,
    });
    expect(sets.find(({ name }) => name === "client.zone")?.data).toEqual(addresses);
  },
);

test.each([
  ["infra1", true],
  ["localhost", true],
  ["infra1.example.org", false],
  ["10.0.0.1", false],
  ["[fd00::1]", false],
])("whether a DNS token warns that the SRV target for %s has no domain is %s", async (host, isWarned) => {
  const { readStatus } = await open(`member=a=http://${host}:2380`);
  expect((await readStatus()).warnings.join().includes("without a domain")).toBe(isWarned);
});

test("the status warns of a member whose host name the service itself denies", async () => {
  const { readStatus } = await open("member=a=http://db1.example.com:2380");
  expect((await readStatus()).warnings).toContainEqual(
    expect.stringContaining("own zones, such as db1.example.com"),
  );
});
