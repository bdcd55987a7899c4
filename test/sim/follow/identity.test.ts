/** Which cluster a token takes for its own, when another one answers at its addresses. */
import { describe, expect, test } from "vitest";
import { editMemberList, requireEditable } from "#discovery/rules/dns/dns-token.ts";
import { confirmCluster } from "#discovery/rules/follow/observe.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { must } from "#lib/assert.ts";
import { rules } from "#test/unit/discovery/support/make.ts";
import { ADOPTED, advertise, at, bootSeen, CONFIRM, DAY_SECONDS, FOUNDERS } from "./scenes.ts";
import { DOMAIN, WatchedToken } from "./watched-token.ts";

const renamed = (n: number) => ({ name: `other${n}` });

async function retire(token: WatchedToken, days: number): Promise<void> {
  token.lan.stop(1, 2, 3);
  await token.pass(60);
  token.now += days * DAY_SECONDS * 1000;
}

describe.for(["open", "dns"] as const)("%s token", (kind) => {
  test.for([
    ["other", renamed],
    ["the same", undefined],
  ] as const)(
    "has no client records once another token founds a cluster there with %s names",
    async ([, names]) => {
      const token = await bootSeen({ kind });
      const servers = token.resolve("_etcd-server");
      await retire(token, 0);
      token.claim(token.lan.found([1, 2, 3], names));
      await token.pass(10);
      expect(token.shown).toMatchObject({ clients: [], state: "superseded" });
      expect(token.records.filter(({ name }) => name.startsWith("client."))).toEqual([]);
      expect(token.resolve("_etcd-server")).toEqual(servers);
    },
  );

  test.for([2, 30])(
    "follows a restore on the same addresses after %i days, and warns for a week",
    async (days) => {
      const token = await bootSeen({ kind });
      await retire(token, days);
      token.lan.restore([1, 2, 3]);
      await token.pass(10);
      expect(token.shown).toMatchObject({ clients: FOUNDERS, state: "healthy", warnings: [ADOPTED] });
      token.now += 7 * DAY_SECONDS * 1000;
      await token.pass(10);
      expect(token.warnings).toEqual([]);
    },
  );

  test("leaves out a stranger until its own cluster answers there again", async () => {
    const token = await bootSeen({ kind });
    token.lan.found([3], renamed);
    await token.pass(10);
    token.lan.stop(3);
    await token.pass(60);
    token.lan.stop(1, 2);
    await token.pass(60);
    expect(token.shown).toMatchObject({ clients: at(2379, 1, 2), conditions: { m3: "stranger" } });
    token.lan.start(1, 2);
    token.lan.change(3, { group: token.founders, id: token.founders.members[2]?.id ?? 0n, isStopped: false });
    await token.pass(10);
    expect(token.shown).toMatchObject({ clients: FOUNDERS, state: "healthy" });
  });

  test("leaves out a member whose client port another cluster has", async () => {
    const token = await bootSeen({ kind });
    const status = token.lan.askClient(`http://${at(2379, 3).join()}`);
    token.lan.change(3, { client: { ...status, clusterId: "77" } as typeof status });
    await token.pass(10);
    expect(token.shown).toMatchObject({ clients: at(2379, 1, 2), conditions: { m3: "stranger" } });
    // The other cluster gets users, so its answers no longer name it.
    token.lan.change(3, { client: { type: "health", hasLeader: true } });
    await token.pass(60);
    expect(token.clients).toEqual(at(2379, 1, 2));
  });

  test("takes a member back that returns to a stranger's machine, although its client port is hidden", async () => {
    const token = await bootSeen({ kind });
    const ours = { ...must(token.lan.processes.get(3), () => "m3") };
    const status = token.lan.askClient(`http://${at(2379, 3).join()}`);
    token.lan.change(3, { client: { ...status, clusterId: "77" } as typeof status });
    await token.pass(10);
    token.lan.stop(3);
    await token.pass(60);
    token.lan.change(3, { ...ours, client: { type: "unclear" } });
    await token.pass(10);
    expect(token.shown).toMatchObject({ clients: FOUNDERS, state: "healthy" });
  });

  test("does not take a health check for its own at a stranger's port, behind a peer port that it no longer asks", async () => {
    const token = await bootSeen({ kind });
    token.lan.isLocked = true;
    await token.pass(30);
    const stranger = token.lan.found([3], renamed);
    await token.pass(10);
    stranger.hasUsers = true;
    await token.pass(30);
    expect(token.clients).toEqual(at(2379, 1, 2));
  });

  test("takes its own ID for a stranger if all names change at once", async () => {
    const token = await bootSeen({ kind });
    const { members } = token.lan.restore([1, 2, 3]);
    await token.pass(10);
    token.lan.found([1, 2, 3], (n) => ({ id: members[n - 1]?.id ?? 0n, ...renamed(n) }));
    await token.pass(30);
    expect(token.shown).toMatchObject({ clients: [], warnings: [ADOPTED, CONFIRM] });
  });

  test("follows another cluster once its owner has confirmed it", async () => {
    const token = await bootSeen({ kind });
    const id = formatId(token.lan.restore([1], renamed).clusterId);
    token.lan.stop(2, 3);
    await token.pass(30);
    expect(token.shown).toMatchObject({ conditions: { m1: "stranger" }, warnings: [CONFIRM] });
    expect(confirmCluster(token.cluster, "77")).toBeUndefined();
    token.cluster = must(confirmCluster(token.cluster, id), () => "the offered cluster");
    await token.pass(10);
    expect(token.shown).toMatchObject({ clients: at(2379, 1), state: "healthy", warnings: [] });
  });
});

describe("an open token", () => {
  test("has no client records after a restore of a nearly empty cluster, until its owner confirms it", async () => {
    const token = await bootSeen({});
    token.lan.found([1, 2, 3]);
    await token.pass(60);
    expect(token.shown).toMatchObject({ clients: [], warnings: [CONFIRM] });
  });

  test.for([
    [6, FOUNDERS],
    [8, []],
  ] as const)(
    "goes by the last contact if Status wants a user, here %i days ago",
    async ([days, clients]) => {
      const token = await bootSeen({});
      await retire(token, days);
      token.lan.found([1, 2, 3]).hasUsers = true;
      await token.pass(10);
      expect(token.clients).toEqual(clients);
    },
  );

  test("asks a new cluster for its Status, although the old one wanted a user", async () => {
    const token = new WatchedToken({});
    token.founders.hasUsers = true;
    await token.pass(20);
    token.lan.found([1, 2, 3]);
    await token.pass(10);
    expect(token.clients).toEqual([]);
  });

  test("does not adopt a fresh cluster when that gets users, and so hides its Status", async () => {
    const token = await bootSeen({});
    const fresh = token.lan.found([1, 2, 3]);
    await token.pass(10);
    token.lan.stop(1, 2, 3);
    await token.pass(60);
    token.restartService();
    fresh.hasUsers = true;
    token.lan.start(1, 2, 3);
    await token.pass(60);
    expect(token.shown).toMatchObject({ clients: [], warnings: [CONFIRM] });
  });

  test("leaves out a client port at which another cluster answers with the other scheme", async () => {
    const token = await bootSeen({});
    token.lan.found([1, 2, 3], advertise("https://HOST:2379"));
    const ask = token.lan.ask.bind(token.lan);
    token.lan.ask = (url) => (url === token.lan.getPeerUrl(1) ? undefined : ask(url));
    await token.pass(10);
    expect(token.clients).toEqual([]);
  });

  test("asks a possible restore for its Status, although a stranger with its ID wanted a user", async () => {
    const token = await bootSeen({});
    const stranger = Object.assign(token.lan.found([1, 2, 3], renamed), { hasUsers: true });
    await token.pass(20);
    token.lan.found([1, 2, 3], (n) => ({ id: stranger.members[n - 1]?.id ?? 0n }));
    await token.pass(10);
    expect(token.clients).toEqual([]);
  });

  test("does not adopt a cluster that has a member at another address", async () => {
    const token = await bootSeen({});
    token.lan.restore([1, 2, 4]);
    await token.pass(10);
    expect(token.shown).toMatchObject({ conditions: { m1: "stranger", m2: "stranger" } });
  });

  test("that has never seen its cluster takes one with the founders' names", async () => {
    const token = new WatchedToken({});
    token.lan.found([1, 2, 3], advertise("http://HOST:4001"));
    await token.pass(10);
    expect(token.shown).toMatchObject({ clients: at(4001, 1, 2, 3), warnings: [ADOPTED] });
  });
});

describe("a DNS token", () => {
  test("follows CI's rebuilds with the listed names", async () => {
    const token = await bootSeen({ kind: "dns" });
    await retire(token, 30);
    token.lan.found([1, 2, 3], advertise("http://HOST:4001"));
    await token.pass(10);
    expect(token.shown).toMatchObject({ clients: at(4001, 1, 2, 3), state: "healthy" });
  });

  test("follows a cluster with peer URLs in its domain, whatever its names, even when it was superseded", async () => {
    const token = await bootSeen({ kind: "dns" });
    token.claim(token.lan.found([1, 2, 3]));
    await token.pass(10);
    token.lan.found([1, 2, 3], (n) => ({ ...renamed(n), peerUrls: [`http://m${n}.${DOMAIN}:2380`] }));
    await token.pass(10);
    expect(token.shown).toMatchObject({ clients: FOUNDERS, state: "healthy" });
  });

  test("that was made weeks before its machines takes their cluster at first sight", async () => {
    const token = new WatchedToken({ kind: "dns" });
    await retire(token, 30);
    expect(token.writes).toBe(0);
    token.lan.found([1, 2, 3], renamed);
    await token.pass(10);
    expect(token.shown).toMatchObject({ clients: FOUNDERS, state: "healthy", warnings: [] });
  });

  test("does not count removed members towards the majority when strangers have their addresses", async () => {
    const token = await bootSeen({ kind: "dns", size: 5 });
    for (const n of [4, 5]) {
      token.lan.remove(n);
      token.lan.found([n], renamed);
    }
    await token.pass(10);
    token.lan.stop(3);
    await token.pass(30);
    expect(token.shown).toMatchObject({ clients: at(2379, 1, 2), state: "degraded" });
  });

  test.for([
    ["a static cluster", false, at(2379, 2)],
    ["another token's cluster", true, []],
  ] as const)(
    "that is moved to the address of %s only follows it if no other token founded it",
    async ([, isClaimed, clients]) => {
      const token = await bootSeen({ kind: "dns", size: 1 });
      token.lan.stop(1);
      const other = token.lan.found([2]);
      if (isClaimed) token.claim(other);
      const edit = { name: "m1", peerUrl: token.lan.getPeerUrl(2) };
      token.cluster = editMemberList(rules(), requireEditable(token.cluster), edit).cluster;
      await token.pass(10);
      expect(token.clients).toEqual(clients);
    },
  );

  test("leaves out a removed member that is cut off, and so keeps running", async () => {
    const token = await bootSeen({ kind: "dns" });
    token.lan.remove(2);
    token.lan.change(2, { isStopped: false, isIsolated: true });
    await token.pass(30);
    expect(token.shown).toMatchObject({ clients: at(2379, 1, 3), conditions: { m2: "absent" } });
  });

  test("does not take a later cluster with other names", async () => {
    const token = await bootSeen({ kind: "dns" });
    token.lan.found([1, 2, 3], renamed);
    await token.pass(30);
    expect(token.shown).toMatchObject({ clients: [], warnings: [CONFIRM] });
  });
});

test("follow=false keeps the last members after the founders have gone", async () => {
  const token = await bootSeen({ size: 1 });
  token.lan.add(token.founders, 2);
  await token.pass(10);
  token.lan.remove(1);
  await token.pass(10);
  token.set({ follow: false });
  expect(token.shown).toMatchObject({
    clients: at(2379, 2),
    state: "unobserved",
    warnings: [expect.stringContaining("follow=false")],
  });
});

test("follow=false gives a member back to clients that was down, because nobody would see it return", async () => {
  const token = await bootSeen({});
  token.lan.stop(3);
  await token.pass(30);
  token.set({ follow: false });
  expect(token.clients).toEqual(FOUNDERS);
});
