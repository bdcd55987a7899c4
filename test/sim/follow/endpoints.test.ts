/** Which endpoints a token publishes, how it checks them, and which names they have. */
import { describe, expect, test } from "vitest";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { getNodeAddress } from "#test/unit/discovery/support/make.ts";
import { advertise, at, bootSeen, DAY_SECONDS, FOUNDERS } from "./scenes.ts";
import { DOMAIN, WatchedToken } from "./watched-token.ts";

const UNCHECKED = expect.stringContaining("are unchecked");

const resolveTls = (token: WatchedToken) => token.resolve("_etcd-client-ssl").map(({ endpoint }) => endpoint);
const resolveHost = (token: WatchedToken, label: string) =>
  token.records.find(({ name }) => name === `${label}.${DOMAIN}`)?.data;
const addresses = (...machines: number[]) => machines.map((n) => getNodeAddress(n));

describe.for(["open", "dns"] as const)("%s token", (kind) => {
  test("takes the port from a client URL that names the peer's machine, and keeps it if the lookup fails", async () => {
    const token = new WatchedToken({
      kind,
      describe: (n) => ({ clientUrls: [`http://m${n}.corp.test:4001`] }),
    });
    for (const n of [1, 2, 3]) token.lan.hosts.set(`m${n}.corp.test`, addresses(n));
    await token.pass(10);
    expect(token.shown).toMatchObject({ clients: at(4001, 1, 2, 3), warnings: [] });
    token.lan.hosts.clear();
    await token.pass(60);
    expect([token.clients, token.writes]).toEqual([at(4001, 1, 2, 3), 1]);
  });

  test("never publishes a member as http that only advertises https", async () => {
    const token = await bootSeen({ kind, describe: advertise("https://etcd.example.org:2379") });
    expect([token.clients, resolveTls(token)]).toEqual([[], FOUNDERS]);
  });

  test("takes the scheme from the client URL if client-port names another port", async () => {
    const token = await bootSeen({ kind, peerScheme: "https", settings: { clientPort: 4001 } });
    expect([token.clients, resolveTls(token)]).toEqual([at(4001, 1, 2, 3), []]);
  });

  test("keeps the peer hosts on a separate client network, until client-host=advertised", async () => {
    const token = await bootSeen({ kind, describe: (n) => ({ clientUrls: [`http://10.0.1.${n}:4001`] }) });
    const servers = token.resolve("_etcd-server");
    expect(token.shown).toMatchObject({
      clients: FOUNDERS,
      warnings: [expect.stringContaining("--client-host advertised")],
    });
    token.set({ clientHost: "advertised" });
    expect(token.clients).toEqual(["10.0.1.1:4001", "10.0.1.2:4001", "10.0.1.3:4001"]);
    expect(resolveHost(token, "client")).toEqual(["10.0.1.1", "10.0.1.2", "10.0.1.3"]);
    expect(token.resolve("_etcd-server")).toEqual(servers);
  });

  test("keeps members that only serve localhost, and says how to mend them", async () => {
    const token = new WatchedToken({ kind, describe: advertise("http://127.0.0.1:2379") });
    for (const n of [1, 2, 3]) token.lan.change(n, { client: { type: "refused" } });
    await token.pass(60);
    expect(token.shown).toMatchObject({
      clients: FOUNDERS,
      warnings: [expect.stringContaining("--listen-client-urls")],
    });
  });

  test.for(["unclear", "refused", "mute", "locked"] as const)(
    "stays healthy if all client ports are %s from the start, and the peer ports decide",
    async (type) => {
      const token = new WatchedToken({ kind });
      for (const n of [1, 2, 3]) token.lan.change(n, { client: { type } });
      await token.pass(60);
      expect(token.shown).toMatchObject({ clients: FOUNDERS, state: "healthy", warnings: [UNCHECKED] });
      token.lan.stop(3);
      await token.pass(30);
      expect(token.shown).toMatchObject({ clients: at(2379, 1, 2), state: "degraded" });
    },
  );

  test.for(["unclear", "refused"] as const)(
    "stays healthy if a new firewall makes all client ports %s",
    async (type) => {
      const token = await bootSeen({ kind });
      for (const n of [1, 2, 3]) token.lan.change(n, { client: { type } });
      await token.pass(60);
      expect(token.shown).toMatchObject({ clients: FOUNDERS, state: "healthy", warnings: [UNCHECKED] });
    },
  );

  test.for([
    ["is cut off from its peers", { isIsolated: true }],
    ["restarts without a leader, and stays mute", { client: { type: "mute" } }],
    ["refuses clients", { client: { type: "refused" } }],
  ] as const)("leaves out a member after 20 s that %s", async ([, fault]) => {
    const token = await bootSeen({ kind });
    token.lan.change(3, fault);
    await token.pass(20);
    expect(token.shown).toMatchObject({ clients: FOUNDERS, state: "healthy" });
    await token.pass(10);
    const without = { clients: at(2379, 1, 2), state: "degraded", conditions: { m3: "failing" } };
    expect(token.shown).toMatchObject(without);
    token.restartService();
    await token.pass(10);
    expect(token.shown).toMatchObject(without);
    token.lan.change(3, { isIsolated: false, client: undefined });
    await token.pass(10);
    expect(token.shown).toMatchObject({ clients: FOUNDERS, state: "healthy" });
  });

  test("leaves out a member without a leader if Status wants a user", async () => {
    const token = new WatchedToken({ kind });
    token.founders.hasUsers = true;
    token.lan.change(3, { isIsolated: true });
    await token.pass(30);
    expect(token.shown).toMatchObject({ clients: at(2379, 1, 2), state: "degraded" });
  });

  test("keeps all members if only a minority serves", async () => {
    const token = await bootSeen({ kind });
    for (const n of [2, 3]) token.lan.change(n, { client: { type: "refused" } });
    await token.pass(60);
    expect(token.shown).toMatchObject({ clients: FOUNDERS, state: "degraded" });
  });

  test("counts members that all run without a leader as a lost majority", async () => {
    const token = await bootSeen({ kind });
    for (const n of [1, 2, 3]) token.lan.change(n, { isIsolated: true });
    await token.pass(30);
    expect(token.shown).toMatchObject({ clients: FOUNDERS, state: "silent", conditions: { m1: "failing" } });
  });

  test("leaves out a voter that has died before the first look", async () => {
    const token = new WatchedToken({ kind });
    token.lan.stop(3);
    await token.pass(10);
    expect(token.shown).toMatchObject({ clients: FOUNDERS, state: "degraded" });
    await token.pass(20);
    expect(token.shown).toMatchObject({
      clients: at(2379, 1, 2),
      state: "degraded",
      conditions: { m3: "down" },
    });
  });

  test.for(["from the start", "later"])(
    "sees no lost majority if one member is firewalled %s, and another goes down",
    async (when) => {
      const token = when === "later" ? await bootSeen({ kind }) : new WatchedToken({ kind });
      token.lan.cut.add(3);
      await token.pass(30);
      token.lan.stop(2);
      await token.pass(60);
      expect(token.shown).toMatchObject({ clients: FOUNDERS, state: "degraded" });
    },
  );

  test("measures silence on the clock that never jumps", async () => {
    const token = await bootSeen({ kind });
    token.lan.stop(3);
    await token.pass(10);
    token.clockJumpMs = 3_600_000;
    await token.pass(10);
    expect(token.clients).toEqual(FOUNDERS);
  });

  test("keeps http and client.DOMAIN until the last member has moved to TLS", async () => {
    const token = await bootSeen({ kind });
    for (const [n, plain] of [
      [1, [2, 3]],
      [2, [3]],
    ] as const) {
      token.lan.update(n, advertise("https://HOST:2379")(n));
      await token.pass(60);
      expect(token.shown).toMatchObject({
        clients: at(2379, ...plain),
        state: "healthy",
        warnings: [expect.stringContaining("keep http until")],
      });
      expect([resolveTls(token), resolveHost(token, "client")]).toEqual([[], addresses(...plain)]);
    }
    token.lan.update(3, advertise("https://HOST:2379")(3));
    await token.pass(10);
    expect([token.clients, resolveTls(token), token.warnings]).toEqual([[], FOUNDERS, []]);
  });

  test("keeps the port of client.DOMAIN until the last member has left it", async () => {
    const token = await bootSeen({ kind });
    for (const n of [1, 2]) token.lan.update(n, advertise("http://HOST:4001")(n));
    await token.pass(10);
    expect(resolveHost(token, "client")).toEqual(addresses(3));
    expect(token.shown).toMatchObject({
      clients: [...at(4001, 1, 2), ...at(2379, 3)],
      warnings: [expect.stringContaining('client.DOMAIN leaves out "m1", "m2"')],
    });
    token.lan.update(3, advertise("http://HOST:4001")(3));
    await token.pass(10);
    expect(resolveHost(token, "client")).toEqual(addresses(1, 2, 3));
  });

  test.for([
    ["demands a certificate", { type: "locked" }, 1],
    ["closes each connection", { type: "closed" }, 2],
    ["wants a user", { type: "health", hasLeader: true }, 1],
  ] as const)(
    "only tries a client port that %s again daily, or when its member returns",
    async ([, client, tries]) => {
      const token = new WatchedToken({ kind });
      const count = () =>
        token.asked.splice(0).filter((url) => url === `http://${at(2379, 3).join()}`).length;
      token.lan.change(3, { client });
      await token.pass(3600);
      expect(count()).toBe(tries);
      token.now += DAY_SECONDS * 1000;
      await token.pass(60);
      expect(count()).toBe(1);
      token.lan.stop(3);
      await token.pass(10);
      count();
      token.lan.start(3);
      await token.pass(60);
      expect(count()).toBeOneOf([1, tries]);
    },
  );

  test("only asks a peer port that demands a certificate once a day", async () => {
    const token = new WatchedToken({ kind });
    token.lan.isLocked = true;
    await token.pass(3600);
    expect(token.asked).toHaveLength(3);
  });
});

describe("an open token", () => {
  test("leaves out a voter that is moved to a wrong address", async () => {
    const token = await bootSeen({});
    token.lan.update(3, { peerUrls: [token.lan.getPeerUrl(9)] });
    await token.pass(30);
    expect(token.shown).toMatchObject({ clients: at(2379, 1, 2), state: "degraded" });
  });

  test("names an added member after its address, so that its replacement keeps the name", async () => {
    const token = await bootSeen({});
    token.lan.add(token.founders, 4);
    await token.pass(10);
    const before = token.resolve("_etcd-client");
    expect(before.at(-1)?.target).toBe(`ip-10-0-0-4.${DOMAIN}`);
    token.lan.stop(4);
    await token.pass(30);
    expect([token.clients, resolveHost(token, "ip-10-0-0-4")]).toEqual([FOUNDERS, addresses(4)]);
    token.lan.remove(4);
    token.lan.add(token.founders, 4);
    await token.pass(10);
    expect(token.resolve("_etcd-client")).toEqual(before);
  });

  test("takes an added member's name away once another cluster has its address", async () => {
    const token = await bootSeen({});
    token.lan.add(token.founders, 4);
    await token.pass(10);
    token.lan.found([4]);
    await token.pass(10);
    expect(resolveHost(token, "ip-10-0-0-4")).toBeUndefined();
  });

  test.for([
    ["fd00::21", "ip-fd00--21"],
    ["fd00:1::", "ip-fd00-1--0"],
  ] as const)("names a member at %s %s", async ([address, label]) => {
    const token = await bootSeen({});
    token.lan.add(token.founders, 4, {
      peerUrls: [`http://[${address}]:2380`],
      clientUrls: [`http://[${address}]:2379`],
    });
    await token.pass(10);
    expect(resolveHost(token, label)).toEqual([address]);
  });

  test("keeps the name of a member that was published under its ID", async () => {
    const token = await bootSeen({});
    token.lan.add(token.founders, 4, { id: 0xa4n });
    await token.pass(10);
    const stored = JSON.stringify(token.cluster.observation, (key, value) =>
      key === "hasAddressName" ? undefined : value,
    );
    token.cluster = { ...token.cluster, observation: JSON.parse(stored) };
    await token.pass(60);
    expect(token.resolve("_etcd-client").at(-1)?.target).toBe(`a4.${DOMAIN}`);
  });

  test("stores the leader and the alarms, and forgets an alarm that was disarmed", async () => {
    const token = await bootSeen({});
    const leaderId = formatId(token.founders.members[0]?.id ?? 0n);
    token.founders.alarms = [{ member: "a1", type: "NOSPACE" }];
    await token.pass(10);
    expect(token.cluster.observation).toMatchObject({ leaderId, alarms: token.founders.alarms });
    token.founders.alarms = [];
    await token.pass(10);
    expect(token.cluster.observation?.alarms).toBeUndefined();
  });
});
