/** Who is told the flags of a founder that never started. test/e2e/discovery tries those flags with real etcd. */
import { expect, test } from "vitest";
import { computeClusterId, computeMemberId, formatId } from "#etcd-api/proto/member-id.ts";
import { startService } from "../support/start-service.ts";
import { type FakeCluster, FOLLOW_LOOPBACK, startFakeCluster } from "./support/fake-peers.ts";

/** The founder m1 is down, and the others list it without client URLs. Returns a function that registers it again. */
async function start(change: (cluster: FakeCluster) => void = () => undefined, query = "") {
  const { url: service } = await startService([FOLLOW_LOOPBACK]);
  const url = await (await fetch(`${service}/new?size=3&${query}`)).text();
  const cluster = await startFakeCluster(3);
  cluster.members = cluster.members.map((it, at) => ({
    ...it,
    id: computeMemberId(it.peerUrls, url),
    clientUrls: at === 0 ? [] : it.clientUrls,
  }));
  cluster.clusterId = computeClusterId(cluster.members.map(({ id }) => id));
  const puts = cluster.members.map(({ id, name, peerUrls }) => {
    const body = new URLSearchParams({ value: `${name}=${peerUrls[0]}` });
    return { key: `${url}/${formatId(id)}`, init: { method: "PUT", body } };
  });
  for (const peer of cluster.peers.slice(0, 1)) peer.respond = (request) => request.socket.destroy();
  change(cluster);
  for (const { key, init } of puts) {
    const { node } = (await (await fetch(key, init)).json()) as { node: { createdIndex: number } };
    await (await fetch(`${key}?wait=true&waitIndex=${node.createdIndex}`)).text();
  }
  const register = async (): Promise<string> => (await fetch(puts[0]?.key ?? "", puts[0]?.init)).text();
  return { url, cluster, register };
}

test("concurrent registrations share the requests to the peers, but none gets an answer from before it arrived", async () => {
  const { url, cluster, register } = await start();
  for (const text of await Promise.all(Array.from({ length: 20 }, register)))
    expect(text).toContain(`--initial-cluster-token ${url} `);
  expect(cluster.peers[1]?.requests.length).toBeLessThan(20);
  CASES["it has client URLs"]?.(cluster);
  expect(await register()).toContain("has already joined");
});

const CASES: Record<string, (cluster: FakeCluster) => void> = {
  "the peers were wiped": (it) => {
    it.members = it.members.map((member) => ({ ...member, clientUrls: [] }));
  },
  "it has client URLs": (it) => {
    it.members = it.members.map((member) => ({ ...member, clientUrls: ["http://127.0.0.1:1001"] }));
  },
  "it was removed": (it) => {
    it.members = it.members.slice(1);
  },
  "the peers belong to another cluster": (it) => {
    it.clusterId = 1n;
  },
  "it is running": (it) => {
    for (const peer of it.peers) peer.respond = undefined;
  },
};

test.for(Object.entries(CASES))("a founder gets no flags if %s", async ([, change]) => {
  expect(await (await start(change)).register()).toContain("has already joined");
});

test("the service asks nobody about the founder of a token with follow=false", async () => {
  const { cluster, register } = await start(undefined, "follow=false");
  expect(await register()).toContain("has already joined");
  expect(cluster.peers.flatMap(({ requests }) => requests)).toEqual([]);
});
