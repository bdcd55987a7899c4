/**
 * Tests the main use cases with real processes, and needs no program but quorate. The tests in test/e2e repeat
 * them with etcd and dig.
 */
import { Resolver } from "node:dns/promises";
import { expect, test } from "vitest";
import { QUORATE } from "../support/lab/binaries.ts";
import { type Member, PROXY_READY, startMember, waitUntilReady } from "../support/lab/etcd.ts";
import { openLab } from "../support/lab/lab.ts";
import { Quorate } from "../support/lab/quorate.ts";
import { getFreePort } from "../support/ports.ts";

const NODE = { type: "found", value: { version: "quorate", etcd: QUORATE, command: ["node"] } } as const;
const NAMES = ["m1", "m2", "m3"];

/** Sends a request, and returns the response's body. @throws Error with the body if the request fails. */
async function send(url: string, init?: RequestInit): Promise<string> {
  const response = await fetch(url, init);
  const body = await response.text();
  if (!response.ok) throw new Error(`${url}: ${response.status} ${body}`);
  return body;
}

/** Writes through `entry`, and expects each member to read the value and to list exactly `members`. */
async function expectOneCluster(entry: Member | undefined, members: readonly Member[]): Promise<void> {
  const key = btoa("greeting");
  const value = btoa(`through ${entry?.name}`);
  await send(`${entry?.clientUrl}/v3/kv/put`, { method: "POST", body: JSON.stringify({ key, value }) });
  for (const { clientUrl } of members) {
    const range = await send(`${clientUrl}/v3/kv/range`, { method: "POST", body: JSON.stringify({ key }) });
    expect(JSON.parse(range)).toMatchObject({ kvs: [{ value }] });
    const list = JSON.parse(await send(`${clientUrl}/v2/members`)) as { members: { peerURLs: string[] }[] };
    expect(list.members.flatMap(({ peerURLs }) => peerURLs).toSorted()).toEqual(
      members.map(({ peerUrl }) => peerUrl).toSorted(),
    );
  }
}

test("three nodes form a cluster with a token, and a fourth becomes a proxy", async (context) => {
  const [lab, node] = openLab(context, NODE);
  const service = await Quorate.start(lab);
  const url = await send(`${service.url}/new?size=3`);
  expect(url).toMatch(/\/[0-9a-f]{32}$/);

  const flags = ["--discovery", url];
  const members = await Promise.all(NAMES.map((name) => startMember(lab, node, { name, flags })));
  await waitUntilReady(members);
  await expectOneCluster(members[0], members);

  const proxy = await startMember(lab, node, { name: "m4", flags });
  await proxy.program.waitForOutput(PROXY_READY);
  await expectOneCluster(proxy, members);
  const status = await send(`${url}?status`);
  expect(JSON.parse(status)).toMatchObject({
    missing: 0,
    members: [...NAMES.map(() => ({ role: "member" })), { name: "m4", role: "proxy" }],
  });
});

test("three nodes form a cluster from the service's SRV records", async (context) => {
  const [lab, node] = openLab(context, NODE);
  const service = await Quorate.start(lab, { dns: `127.0.0.1:${await getFreePort()}` });
  const peers = await Promise.all(NAMES.map(async (name) => ({ name, peerPort: await getFreePort() })));
  // The service has no address for the first member's host, and is the only source of the others' addresses.
  const getHost = (name: string): string => (name === "m1" ? "localhost" : "127.0.0.1");
  const listed = peers.map(({ name, peerPort }) => `member=${name}=http://${getHost(name)}:${peerPort}`);
  const url = await send(`${service.url}/new?size=3&${listed.join("&")}`);
  const domain = (await send(`${url}?domain`)).trim();

  const resolver = new Resolver();
  resolver.setServers([service.dns]);
  expect(await resolver.resolveSrv(`_etcd-server._tcp.${domain}`)).toMatchObject(
    peers.map(({ name, peerPort: port }) => ({
      name: expect.stringContaining(name === "m1" ? "localhost" : domain),
      port,
    })),
  );

  const flags = ["--discovery-srv", domain];
  const byVariable = { flags, env: { QUORATE_NAME_SERVER: service.dns } };
  const byFlag = { flags: [...flags, "--name-server", service.dns] };
  const members = await Promise.all(
    peers.map((peer, at) =>
      startMember(lab, node, {
        ...peer,
        advertised: getHost(peer.name),
        ...(at === 0 ? byVariable : byFlag),
      }),
    ),
  );
  await waitUntilReady(members);
  await expectOneCluster(members[0], members);
});
