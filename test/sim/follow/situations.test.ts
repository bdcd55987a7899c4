/** What a token's client records do in each situation that docs/reference/following.md lists. Real etcd runs in test/e2e. */
import { describe, expect, test } from "vitest";
import { getNodeAddress } from "#test/unit/discovery/support/make.ts";
import { ADOPTED, advertise, at, bootSeen, CONFIRM, FOUNDERS } from "./scenes.ts";
import { DOMAIN, WatchedToken } from "./watched-token.ts";

describe.for(["open", "dns"] as const)("%s token", (kind) => {
  test("the first look finds the client port", async () => {
    const token = new WatchedToken({ kind, describe: advertise("http://HOST:4001") });
    expect(token.clients).toEqual(FOUNDERS);
    await token.look();
    expect(token.shown).toMatchObject({ clients: at(4001, 1, 2, 3), state: "healthy", warnings: [] });
  });

  test("without a convention, there is no client record until the first look, and the token says why", async () => {
    const token = new WatchedToken({ kind, peerPort: 7001, describe: advertise("http://HOST:4001") });
    expect(token.shown).toMatchObject({
      clients: [],
      warnings: [expect.stringContaining("no client record")],
    });
    await token.look();
    expect(token.shown).toMatchObject({ clients: at(4001, 1, 2, 3), warnings: [] });
  });

  test("a token from before the conventions keeps its guess until the first look", async () => {
    const token = new WatchedToken({ kind, peerPort: 7001, describe: advertise("http://HOST:4001") });
    token.cluster = { ...token.cluster, needsConvention: undefined };
    expect(token.shown).toMatchObject({ clients: FOUNDERS, warnings: [] });
    await token.look();
    expect(token.clients).toEqual(at(4001, 1, 2, 3));
  });

  test("client-port wins over the members' port, with a warning", async () => {
    const token = await bootSeen({ kind, settings: { clientPort: 443 } });
    expect(token.shown).toMatchObject({
      clients: at(443, 1, 2, 3),
      warnings: expect.arrayContaining([expect.stringContaining("differs")]),
    });
  });

  test.for(["http://203.0.113.5:32379", "http://etcd.internal:4001"])(
    "members that advertise %s keep their records, with a warning",
    async (url) => {
      const token = await bootSeen({ kind, describe: advertise(url) });
      expect(token.shown).toMatchObject({
        clients: FOUNDERS,
        warnings: [expect.stringContaining("not on their peer hosts")],
      });
    },
  );

  test.for(["localhost", "127.0.0.1", "0.0.0.0", "[::]"])(
    "members that advertise %s get their peer host, with the advertised port",
    async (host) => {
      const token = await bootSeen({ kind, describe: advertise(`http://${host}:4001`) });
      expect(token.clients).toEqual(at(4001, 1, 2, 3));
    },
  );

  test.for([2379, 4001])(
    "members that advertise a second port beside %i keep their records",
    async (port) => {
      const token = await bootSeen({ kind, describe: advertise(`http://HOST:${port}`) });
      for (const n of [1, 2, 3]) token.lan.update(n, advertise("http://HOST:2379", "http://HOST:4001")(n));
      await token.pass(30);
      expect(token.clients).toEqual(at(port, 1, 2, 3));
    },
  );

  test("members that advertise 4001 and 2379 from the start keep the guess", async () => {
    const token = await bootSeen({ kind, describe: advertise("http://HOST:4001", "http://HOST:2379") });
    expect(token.clients).toEqual(FOUNDERS);
  });

  test("members that serve clients over TLS move to the -ssl records", async () => {
    const token = await bootSeen({ kind, describe: advertise("https://HOST:2379") });
    expect(token.clients).toEqual([]);
    expect(token.resolve("_etcd-client-ssl").map(({ endpoint }) => endpoint)).toEqual(FOUNDERS);
  });

  test("mutual peer TLS from the start leaves the records, and the token names token sync", async () => {
    const token = new WatchedToken({ kind });
    token.lan.isLocked = true;
    await token.pass(60);
    expect(token.shown).toMatchObject({
      clients: FOUNDERS,
      state: "unobserved",
      warnings: [expect.stringContaining("token sync")],
    });
  });

  test("a move to mutual peer TLS drops nobody", async () => {
    const token = await bootSeen({ kind });
    token.lan.isLocked = true;
    for (let looks = 0; looks < 6; looks++) {
      await token.pass(10);
      expect(token.clients).toEqual(FOUNDERS);
    }
    expect(token.shown).toMatchObject({
      state: "unobserved",
      warnings: [expect.stringContaining("token sync")],
    });
  });

  test("members that have booted from the token's names are followed, and the names stay", async () => {
    const token = new WatchedToken({ kind });
    const servers = token.resolve("_etcd-server");
    for (const [index, { target }] of servers.entries())
      token.lan.update(index + 1, {
        peerUrls: [`http://${target}:2380`],
        clientUrls: [`http://${target}:4001`],
      });
    await token.look();
    expect(token.shown).toMatchObject({ clients: at(4001, 1, 2, 3), state: "healthy", warnings: [] });
    token.lan.stop(2);
    await token.pass(30);
    expect(token.clients).toEqual(at(4001, 1, 3));
    expect(token.resolve("_etcd-server")).toEqual(servers);
  });

  test("a member that is replaced on the same machine keeps its host name", async () => {
    const token = await bootSeen({ kind });
    const before = token.resolve("_etcd-client");
    token.lan.remove(2);
    await token.pass(10);
    expect(token.clients).toEqual(at(2379, 1, 3));
    token.lan.add(token.founders, 2);
    await token.pass(10);
    expect(token.resolve("_etcd-client")).toEqual(before);
  });

  test.for([
    ["a learner", { isLearner: true }, "healthy"],
    ["a member that has not started", { name: "", clientUrls: [] }, "degraded"],
  ] as const)("%s is left out until it is a started voter", async ([, changes, state]) => {
    const token = await bootSeen({ kind });
    token.lan.remove(3);
    token.lan.add(token.founders, 3, changes);
    await token.pass(60);
    expect(token.shown).toMatchObject({ clients: at(2379, 1, 2), state });
    token.lan.update(3, { name: "m3", isLearner: false, ...advertise("http://HOST:2379")(3) });
    token.lan.start(3);
    await token.pass(10);
    expect(token.shown).toMatchObject({ clients: FOUNDERS, state: "healthy" });
  });

  test("a stopped member leaves after 30 s, and is back with the next look", async () => {
    const token = await bootSeen({ kind });
    token.lan.stop(2);
    await token.pass(20);
    expect(token.shown).toMatchObject({ clients: FOUNDERS, state: "healthy" });
    await token.pass(10);
    expect(token.shown).toMatchObject({
      clients: at(2379, 1, 3),
      state: "degraded",
      conditions: { m2: "down" },
    });
    token.lan.start(2);
    await token.pass(10);
    expect(token.shown).toMatchObject({ clients: FOUNDERS, state: "healthy" });
  });

  test("a rolling restart writes nothing, even if two looks miss each member", async () => {
    const token = await bootSeen({ kind });
    for (const n of [1, 2, 3]) {
      token.lan.stop(n);
      await token.pass(20);
      token.lan.start(n);
    }
    await token.pass(60);
    expect(token.writes).toBe(1);
  });

  test("a cluster in which nothing changes is written once an hour", async () => {
    const token = await bootSeen({ kind });
    await token.pass(2 * 3600);
    expect(token.writes).toBe(3);
  });

  test("a member that the service could never reach stays, as unknown, and the cluster is not healthy", async () => {
    const token = new WatchedToken({ kind });
    token.lan.cut.add(3);
    await token.pass(120);
    expect(token.shown).toMatchObject({
      clients: FOUNDERS,
      state: "degraded",
      conditions: { m3: "unknown" },
    });
  });

  test("without a majority, the records have the last list, with the members that were down", async () => {
    const token = await bootSeen({ kind });
    token.lan.stop(3);
    await token.pass(30);
    token.lan.stop(2);
    await token.pass(30);
    expect(token.shown).toMatchObject({ clients: FOUNDERS, state: "silent" });
  });

  test("a stranger at a member's address leaves with the next look, even without a majority", async () => {
    const token = await bootSeen({ kind });
    token.lan.found([3, 8, 9], (n) => ({ name: `other${n}` }));
    await token.pass(10);
    expect(token.shown).toMatchObject({
      clients: at(2379, 1, 2),
      state: "degraded",
      conditions: { m3: "stranger" },
    });
    token.lan.stop(1, 2);
    await token.pass(60);
    expect(token.shown).toMatchObject({ clients: at(2379, 1, 2), state: "silent" });
  });

  test("a stranger leaves even if the service could never reach the member whose address it has", async () => {
    const token = new WatchedToken({ kind });
    token.lan.cut.add(3);
    await token.look();
    token.lan.stop(1, 2);
    token.lan.cut.clear();
    token.lan.found([3], () => ({ name: "other" }));
    await token.pass(10);
    expect(token.clients).toEqual(at(2379, 1, 2));
  });

  test("a reinstalled member that runs alone under its old name is a stranger", async () => {
    const token = await bootSeen({ kind });
    token.lan.found([3]);
    await token.pass(10);
    expect(token.clients).toEqual(at(2379, 1, 2));
  });

  test("a removed member that runs alone from its old disk changes nothing", async () => {
    const token = await bootSeen({ kind });
    token.lan.remove(3);
    await token.pass(10);
    token.lan.stop(1, 2);
    token.lan.start(3);
    await token.pass(120);
    expect(token.clients).toEqual(at(2379, 1, 2));
  });

  test.for([
    [1, [1]],
    [3, [1, 2]],
    [3, [1, 2, 3]],
  ] as const)("a cluster of %i that is restored on the machines %j is followed", async ([size, machines]) => {
    const token = await bootSeen({ kind, size });
    token.lan.stop(...token.lan.listMachines(token.founders));
    await token.pass(60);
    token.lan.restore(machines, advertise("http://HOST:4001"));
    await token.pass(10);
    expect(token.shown).toMatchObject({
      clients: at(4001, ...machines),
      state: "healthy",
      warnings: [ADOPTED],
    });
  });

  test("a member that was started with --force-new-cluster is followed", async () => {
    const token = await bootSeen({ kind });
    token.lan.remove(2);
    token.lan.remove(3);
    await token.pass(10);
    expect(token.shown).toMatchObject({ clients: at(2379, 1), state: "healthy", warnings: [ADOPTED] });
  });

  test("a cluster that is restored elsewhere leaves the records, and the token names token sync", async () => {
    const token = await bootSeen({ kind });
    token.lan.stop(1, 2, 3);
    token.lan.found([4, 5, 6]);
    await token.pass(60);
    expect(token.shown).toMatchObject({
      clients: FOUNDERS,
      warnings: [expect.stringContaining("token sync")],
    });
  });
});

test("an open token gives clients the new members after all founders have been replaced", async () => {
  const token = await bootSeen({});
  const servers = token.resolve("_etcd-server");
  for (const n of [1, 2, 3]) {
    token.lan.add(token.founders, n + 3, { id: BigInt(0xa0 + n) });
    await token.pass(10);
    token.lan.remove(n);
  }
  await token.pass(10);
  expect(token.shown).toMatchObject({ clients: at(2379, 4, 5, 6), state: "healthy", warnings: [] });
  expect(token.resolve("_etcd-client").map(({ target }) => target)).toEqual(
    [4, 5, 6].map((n) => `ip-10-0-0-${n}.${DOMAIN}`),
  );
  expect(token.resolve("_etcd-server")).toEqual(servers);
});

test("an open token does not follow a cluster that is restored under other names, and names token sync", async () => {
  const token = await bootSeen({});
  token.lan.restore([1, 2, 3], (n) => ({ name: `new${n}`, ...advertise("http://HOST:4001")(n) }));
  await token.pass(60);
  expect(token.shown).toMatchObject({ clients: [], warnings: [CONFIRM] });
});

test("an open token does not follow a new cluster in which one member has another name", async () => {
  const token = await bootSeen({});
  token.lan.restore([1, 2, 3], (n) => ({
    ...(n === 3 && { name: "new" }),
    ...advertise("http://HOST:4001")(n),
  }));
  await token.pass(60);
  expect(token.shown).toMatchObject({ clients: [], warnings: [CONFIRM] });
});

test("an open token is superseded by a cluster that another token has founded on its machines, and by its restores", async () => {
  const token = await bootSeen({});
  token.claim(token.lan.found([1, 2, 3], advertise("http://HOST:4001")));
  await token.pass(10);
  const superseded = {
    clients: [],
    state: "superseded",
    warnings: [expect.stringContaining("another token")],
  };
  expect(token.shown).toMatchObject(superseded);
  token.lan.restore([1, 2, 3], advertise("http://HOST:4001"));
  await token.pass(60);
  expect(token.shown).toMatchObject(superseded);
});

test("a DNS token does not add a member that it lacks, and warns without naming it", async () => {
  const token = await bootSeen({ kind: "dns" });
  token.lan.add(token.founders, 4);
  await token.pass(10);
  expect(token.shown).toMatchObject({
    clients: FOUNDERS,
    state: "degraded",
    warnings: [expect.stringContaining("1 member that this token does not list")],
  });
  expect(JSON.stringify(token.cluster)).not.toContain(getNodeAddress(4));
});
