/** A whole service looks at fake peers. The rules and their timing are tested in test/sim/follow. */
import { expect, test } from "vitest";
import type { TokenStatus } from "#discovery-api/messages/token-status.ts";
import { startService, startStore } from "../support/start-service.ts";
import { FOLLOW_LOOPBACK, foundCluster, readStatus, startFakeCluster } from "./support/fake-peers.ts";

async function waitUntilSeen(url: string, state = "healthy"): Promise<TokenStatus> {
  await expect.poll(async () => (await readStatus(url)).observed?.state).toBe(state);
  return readStatus(url);
}

/** A token that was completed later has been seen, so the earlier ones have had their turn. */
async function passOneLook(service: string): Promise<void> {
  await waitUntilSeen(await foundCluster(service, await startFakeCluster(1)));
}

test("with --follow, the client records and the status show what the members say", async () => {
  const { url: service, resolver } = await startService([FOLLOW_LOOPBACK]);
  const cluster = await startFakeCluster(3);
  const status = await waitUntilSeen(await foundCluster(service, cluster));
  const records = await resolver.resolveSrv(`_etcd-client._tcp.${status.domain}`);
  expect(records.map(({ port }) => port).toSorted((a, b) => a - b)).toEqual([1001, 1002, 1003]);
  expect(status).toMatchObject({
    client_port: 1001,
    client_endpoints: [1, 2, 3].map((n) => `http://127.0.0.1:100${n}`),
    observed: {
      source: "service",
      members: [1, 2, 3].map((n) => ({ name: `m${n}`, condition: "answers", version: "3.5.21" })),
    },
  });
  expect(new Set(cluster.peers.flatMap(({ requests }) => requests))).toEqual(
    new Set(["/members", "/version"]),
  );
});

test("with --follow off, the status says that the service does not look, and a token without a convention has no client record", async () => {
  const { url: service, resolver } = await startService(["--follow=off"]);
  const cluster = await startFakeCluster(1);
  const status = await readStatus(await foundCluster(service, cluster));
  expect(status.observed).toMatchObject({
    state: "unobserved",
    problem: expect.stringContaining("does not look"),
  });
  expect(status.warnings).toContainEqual(expect.stringContaining('no client record for "m1"'));
  await expect(resolver.resolveSrv(`_etcd-client._tcp.${status.domain}`)).rejects.toThrow("ENODATA");
  expect(cluster.peers[0]?.requests).toEqual([]);
});

test.for([
  ["follow=false", { query: "follow=false" }, "follow=false"],
  [
    "founders behind a proxy that is not trusted",
    { headers: { "X-Forwarded-For": "10.0.0.1" } },
    "may not look",
  ],
  ["founders behind a proxy that names nobody", { headers: { Via: "1.1 gateway" } }, "may not look"],
] as const)("the service does not look at a token with %s", async ([, options, problem]) => {
  const { url: service } = await startService([FOLLOW_LOOPBACK]);
  const cluster = await startFakeCluster(1);
  const url = await foundCluster(service, cluster, options);
  await passOneLook(service);
  expect((await readStatus(url)).observed?.problem).toContain(problem);
  expect(cluster.peers[0]?.requests).toEqual([]);
});

test("a token from another machine cannot make the service ask its own loopback ports", async () => {
  const { url: service } = await startService([`${FOLLOW_LOOPBACK},192.0.2.0/24`, "--trust-proxy=127.0.0.1"]);
  const byAddress = await startFakeCluster(1);
  const byName = await startFakeCluster(1);
  byName.members = byName.members.map((it) => ({
    ...it,
    peerUrls: it.peerUrls.map((url) => url.replace("127.0.0.1", "localhost")),
  }));
  for (const cluster of [byAddress, byName]) {
    const url = await foundCluster(service, cluster, { headers: { "X-Forwarded-For": "192.0.2.7" } });
    expect((await readStatus(url)).state).toBe("complete");
  }
  await passOneLook(service);
  expect([...byAddress.peers, ...byName.peers].flatMap(({ requests }) => requests)).toEqual([]);
});

test("a member that redirects, hangs or answers without end is not believed, and the others are", async () => {
  const { url: service } = await startService([FOLLOW_LOOPBACK]);
  const cluster = await startFakeCluster(7);
  const [elsewhere] = (await startFakeCluster(1)).peers;
  const [redirecting, hanging, flooding] = cluster.peers;
  const location = `${elsewhere?.member.peerUrls[0]}/members`;
  Object.assign(redirecting ?? {}, {
    respond: (_, response) => response.writeHead(307, { location }).end(),
  } satisfies Partial<typeof elsewhere>);
  Object.assign(hanging ?? {}, { respond: () => undefined });
  Object.assign(flooding ?? {}, {
    respond: (_, response) => void response.write(" ".repeat(1 << 20)),
  } satisfies Partial<typeof elsewhere>);
  const { observed } = await waitUntilSeen(await foundCluster(service, cluster), "degraded");
  expect(observed?.members.map(({ condition }) => condition).join()).toBe(
    "unknown,unknown,unknown,answers,answers,answers,answers",
  );
  expect(elsewhere?.requests).toEqual([]);
});

test("a cluster that another token has founded on the same addresses supersedes the old token", async () => {
  const { url: service } = await startService([FOLLOW_LOOPBACK]);
  const cluster = await startFakeCluster(3);
  const former = {
    ...cluster,
    members: cluster.members.map((it) => Object.assign({}, it, { id: it.id + 100_000n })),
  };
  await waitUntilSeen(await foundCluster(service, cluster));
  const old = await foundCluster(service, former);
  await expect.poll(async () => (await readStatus(old)).observed?.state).toBe("superseded");
});

test("one of two front ends looks, and both give the same records", async () => {
  const store = await startStore();
  const first = await startService([FOLLOW_LOOPBACK, ...store.flags]);
  const second = await startService([FOLLOW_LOOPBACK, ...store.flags]);
  const url = await foundCluster(second.url, await startFakeCluster(3));
  const { domain } = await waitUntilSeen(url.replace(second.url, first.url));
  for (const { resolver } of [first, second])
    await expect
      .poll(async () =>
        (await resolver.resolveSrv(`_etcd-client._tcp.${domain}`)).map(({ port }) => port).join(),
      )
      .toBe("1001,1002,1003");
});

test("a front end that starts on a store in etcd finds a cluster whose token nobody reads there", async () => {
  const store = await startStore();
  const blind = await startService(["--follow=off", ...store.flags]);
  const url = await foundCluster(blind.url, await startFakeCluster(1));
  const looking = await startService([FOLLOW_LOOPBACK, ...store.flags]);
  await expect.poll(async () => (await readStatus(url)).observed?.source).toBe("service");
  expect((await readStatus(url.replace(blind.url, looking.url))).observed?.state).toBe("healthy");
});
