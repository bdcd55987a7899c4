/** When the service looks. The test moves the clocks, and stands in for the network, so nothing opens a connection. */
import { expect, test, vi } from "vitest";
import { PeerAsker } from "#discovery/follow/peer-asker.ts";
import { StoreError, UNREACHABLE } from "#discovery/registry/store.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import type { Followed } from "#discovery/rules/follow/known-members.ts";
import type { TokenSettings } from "#discovery/rules/settings.ts";
import { getMembers } from "#etcd-api/peers/peer-requests.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { DAY_S, HOUR_S, startFollowing } from "./support/controlled-follower.ts";

vi.mock("#etcd-api/peers/peer-requests.ts");

type Service = Awaited<ReturnType<typeof startFollowing>>;

/** Returns a service whose cluster has run, and has now been silent for more than a week. The sweep is hours away. */
async function startWeekAfterLoss(): Promise<Service> {
  const service = await startFollowing();
  await service.countLooks(1);
  service.lan.stop(1);
  await service.countLooks(60, 10);
  await service.countLooks(7 * DAY_S + 6 * HOUR_S, HOUR_S);
  return service;
}

async function readObservation({ readStored }: Service): Promise<Followed["observation"]> {
  return ((await readStored()) as Followed).observation;
}

async function changeToken({ registry, token }: Service, change: (old: Followed) => Followed): Promise<void> {
  await registry.update(token, (old) => ({ result: undefined, states: [change(old as Followed)] }));
}

test("a new cluster is asked every second until it answers, and then every ten, and is written once", async () => {
  const { lan, discovery, countLooks, readState } = await startFollowing();
  lan.stop(1);
  expect(await countLooks(20)).toBe(20);
  const onChange = vi.fn<() => void>();
  discovery.tokens.onChange(onChange);
  lan.start(1);
  expect(await countLooks(1)).toBe(1);
  expect(await readState()).toBe("healthy");
  expect(await countLooks(100)).toBe(10);
  expect(onChange).toHaveBeenCalledOnce();
});

test("a silent cluster is asked less and less often, after a week once a day, and is found when it returns", async () => {
  const service = await startFollowing();
  const { lan, countLooks } = service;
  await countLooks(1);
  lan.stop(1);
  expect(await countLooks(100, 10)).toBe(10);
  await countLooks(DAY_S, 600);
  expect(await countLooks(10 * HOUR_S, 600)).toBe(10);
  await countLooks(6 * DAY_S, HOUR_S);
  expect(await countLooks(3 * DAY_S, HOUR_S)).toBe(3);
  lan.start(1);
  await countLooks(DAY_S, HOUR_S);
  expect(await readObservation(service)).toMatchObject({ state: "seen" });
  expect(await countLooks(40, 10)).toBe(4);
});

test.for<[string, (service: Service) => Promise<unknown>]>([
  ["the status", ({ readStatus }) => readStatus()],
  ["the size, as a proxy does,", async ({ app, path }) => app.request(`${path}/_config/size`)],
  ["a DNS name", ({ queryDns }) => queryDns("_etcd-client._tcp")],
  ["a DNS name that does not exist", ({ queryDns }) => queryDns("missing")],
])("after a silent week, reading %s brings a look, at most once a minute", async ([, read]) => {
  const service = await startWeekAfterLoss();
  const { lan, countLooks } = service;
  for (const expected of [1, 0, 1, 0]) {
    await read(service);
    expect(await countLooks(30, 10)).toBe(expected);
  }
  lan.start(1);
  await read(service);
  expect(await countLooks(40, 10)).toBe(4);
  expect(await readObservation(service)).toMatchObject({ state: "seen" });
});

test("a DNS query that brings a look is still answered from the cache", async () => {
  const { countLooks, queryDns, responder } = await startWeekAfterLoss();
  for (let n = 0; n < 3; n++) {
    await queryDns("_etcd-client._tcp");
    expect(await countLooks(60, 10)).toBe(1);
  }
  expect(responder.stats).toMatchObject({ hits: 2, misses: 1 });
});

test("reading a token that was never seen brings a minute of looks, however old it is", async () => {
  const { lan, countLooks, queryDns } = await startFollowing();
  lan.stop(1);
  await countLooks(8 * DAY_S + 6 * HOUR_S, HOUR_S);
  await queryDns("_etcd-server._tcp");
  expect(await countLooks(600, 10)).toBe(6);
});

test("a start finds the running cluster of a token that nobody has ever looked at or reads", async () => {
  const service = await startFollowing([1], { isOff: true });
  await service.countLooks(30 * DAY_S, 30 * DAY_S);
  await service.restart();
  await service.countLooks(2);
  expect(await readObservation(service)).toMatchObject({ state: "seen" });
  expect(await service.countLooks(30, 10)).toBe(3);
});

test("the sweep looks at ten tokens a second, once each, and delays no live cluster", async () => {
  const { lan, register, restart, countLooks } = await startFollowing([1], { isOff: true });
  for (let n = 2; n < 102; n++) {
    await register(lan.found([n]));
    lan.stop(n);
  }
  await restart();
  const asked: string[] = [];
  for (let second = 0; second < 40; second++) {
    expect(await countLooks(1)).toBeLessThanOrEqual(12);
    asked.push(...vi.mocked(getMembers).mock.calls.map(([url]) => url));
  }
  const dead = asked.filter((url) => url !== lan.getPeerUrl(1));
  expect([dead.length, new Set(dead).size]).toEqual([100, 100]);
  expect(asked.length - dead.length).toBeGreaterThanOrEqual(3);
});

test.for([
  [9900, 3],
  [10_100, 0],
] as const)(
  "beside %i more recent silent tokens, a silent one gets %i hourly looks in three hours",
  async ([others, looks]) => {
    const { lan, countLooks, getFollower } = await startFollowing();
    lan.stop(1);
    await countLooks(12 * HOUR_S, HOUR_S);
    for (let n = 0; n < others; n++) getFollower().noteRead(n.toString(16).padStart(32, "0") as Token);
    await countLooks(60, 60);
    await countLooks(2 * HOUR_S, 600);
    expect(await countLooks(3 * HOUR_S, 600)).toBe(looks);
  },
);

test("the sweep leaves out a token with follow=false", async () => {
  const service = await startFollowing([1], { isOff: true });
  await changeToken(service, (old) => ({ ...old, settings: { follow: false } }));
  await service.restart();
  expect(await service.countLooks(2 * DAY_S, HOUR_S)).toBe(0);
});

test("a locked and a superseded token get a look a day", async () => {
  const service = await startFollowing();
  const { lan, register, countLooks, app } = service;
  lan.isLocked = true;
  await countLooks(6 * HOUR_S, HOUR_S);
  expect(await countLooks(2 * DAY_S, HOUR_S)).toBe(2);
  lan.isLocked = false;
  await countLooks(DAY_S, HOUR_S);
  expect(await readObservation(service)).toMatchObject({ state: "seen" });

  await app.request(await register(lan.found([1])), { method: "DELETE" });
  await countLooks(HOUR_S, HOUR_S);
  expect(await readObservation(service)).toMatchObject({ state: "superseded" });
  expect(await countLooks(2 * DAY_S, HOUR_S)).toBe(2);
});

test.for<TokenSettings>([{ clientPort: 4001 }, { clientScheme: "https" }])(
  "setting %o brings a look at once, and resets the pause",
  async (settings) => {
    const service = await startWeekAfterLoss();
    await changeToken(service, (old) => ({ ...old, settings }));
    expect(await service.countLooks(1)).toBe(1);
    expect(await service.countLooks(60, 10)).toBe(6);
  },
);

test("a sync resets the pause", async () => {
  const service = await startWeekAfterLoss();
  await changeToken(service, ({ observation, ...old }) => ({
    ...old,
    observation: observation && { ...observation, state: "seen", isSynced: true, seenAt: service.clock.now },
  }));
  expect(await service.countLooks(60, 10)).toBe(6);
});

test("a cluster whose peer ports were out of reach for a while is soon seen again", async () => {
  const service = await startFollowing();
  const { lan, countLooks } = service;
  vi.mocked(PeerAsker.prototype).askClientPort.mockResolvedValue(lan.askClient("http://10.0.0.1:2379"));
  await countLooks(1);
  lan.cut.add(1);
  await countLooks(120, 10);
  expect(await readObservation(service)).toMatchObject({ state: "locked" });
  lan.cut.clear();
  await countLooks(30, 10);
  expect(await readObservation(service)).toMatchObject({ state: "seen" });
});

test("a sync brings no new attempt at a port that has demanded a certificate", async () => {
  const service = await startFollowing();
  service.lan.isLocked = true;
  expect(await service.countLooks(120, 10)).toBe(1);
  await changeToken(service, ({ observation, ...old }) => ({
    ...old,
    observation: observation && { ...observation, state: "seen", isSynced: true, seenAt: service.clock.now },
  }));
  expect(await service.countLooks(120, 10)).toBe(0);
});

test("a service without spare time starts one look in each tick, and catches up afterwards", async () => {
  const { lan, loop, register, countLooks } = await startFollowing();
  for (let n = 2; n <= 15; n++) await register(lan.found([n]));
  await countLooks(2);
  loop.utilization = 1;
  expect(await countLooks(10, 10)).toBe(1);
  loop.utilization = 0.5;
  expect(await countLooks(1)).toBe(14);
});

test("a member that outlives its cluster's majority by an hour is then found to be down too", async () => {
  const { lan, discovery, countLooks } = await startFollowing([1, 2, 3]);
  await countLooks(1);
  lan.stop(2, 3);
  await countLooks(60, 10);
  await countLooks(HOUR_S, 60);
  expect(discovery.observed.count().faults).toMatchObject({ lost_majority: 1, silent: 0 });
  lan.stop(1);
  await countLooks(HOUR_S, 60);
  expect(discovery.observed.count().faults).toMatchObject({ lost_majority: 0, silent: 1 });
});

test("a port that has demanded a certificate is asked once a day, however often its token is read, or after an edit", async () => {
  const service = await startFollowing();
  const { lan, countLooks, readState } = service;
  lan.isLocked = true;
  expect(await countLooks(120, 10)).toBe(1);
  let looks = 0;
  for (let hour = 0; hour < 30; hour++) {
    expect(await readState()).toBe("unobserved");
    looks += await countLooks(HOUR_S, HOUR_S);
  }
  expect(looks).toBe(1);
  await changeToken(service, (old) => ({ ...old, settings: { clientPort: 4001 } }));
  expect(await countLooks(120, 10)).toBe(1);
});

test("a restart resumes a token that was seen in the last week, and gives an older one a single look", async () => {
  const { lan, countLooks, restart } = await startFollowing();
  await countLooks(1);
  await restart();
  expect(await countLooks(30, 10)).toBe(3);
  lan.stop(1);
  await countLooks(6 * DAY_S, HOUR_S);
  await restart();
  expect(await countLooks(3 * HOUR_S, 600)).toBe(3);
  await countLooks(2 * DAY_S, HOUR_S);
  await restart();
  expect(await countLooks(3 * HOUR_S, 600)).toBe(1);
});

test("a registry that test tokens have filled still stores what a look has found", async () => {
  const service = await startFollowing([1, 2, 3], { storageBytesMax: 1024 * 1024 });
  const { app, clock, lan, countLooks } = service;
  const members = Array.from({ length: 90 }, (_, n) => `&member=m${n}=http://10.9.1.${n + 1}:2380`).join("");
  for (const query of [members, ""]) {
    let status = 200;
    for (let n = 0; n < 2000 && status === 200; n++) {
      // The store measures its size once a second.
      clock.now += 1000;
      ({ status } = await app.request(`/new?follow=false${query}`));
    }
    expect(await (await app.request(`/new?follow=false${query}`)).text()).toContain("nearly full");
  }
  await countLooks(1);
  lan.found([1], () => ({ name: "stranger" }));
  await countLooks(10);
  expect(await readObservation(service)).toMatchObject({ foreign: [lan.getPeerUrl(1)] });
});

test.for<[string, string, (service: Service) => () => void]>([
  [
    "sockets",
    "cannot open any more connections",
    () => {
      const answer = vi.mocked(getMembers).getMockImplementation();
      const cause = Object.assign(new Error("too many open files"), { code: "EMFILE" });
      vi.mocked(getMembers).mockRejectedValue(
        new EnvironmentError("peer_unreachable", "no socket", { cause }),
      );
      return () => answer && vi.mocked(getMembers).mockImplementation(answer);
    },
  ],
  [
    "store",
    "cannot read or write its registry",
    ({ registry }) => {
      const spy = vi.spyOn(registry, "update").mockRejectedValue(new StoreError(UNREACHABLE, "etcd", "down"));
      return () => spy.mockRestore();
    },
  ],
  [
    "registry_full",
    "its registry is full",
    ({ discovery: { storage } }) => {
      const spy = vi.spyOn(storage, "sizes", "get").mockReturnValue({ ...storage.ownSizes, limit: 0 });
      return () => spy.mockRestore();
    },
  ],
])(
  "a look that fails for %s is shown as the service's own failure, counted, and logged once",
  async ([reason, text, fail]) => {
    const service = await startFollowing();
    const { countLooks, readStatus, getFollower, logged } = service;
    const mend = fail(service);
    await countLooks(30, 10);
    expect(await readStatus()).toMatchObject({
      warnings: expect.arrayContaining([expect.stringContaining(text)]),
      observed: { state: "unobserved", problem: expect.stringContaining("a failure of its own") },
    });
    expect(await getFollower().failures.metrics.metrics()).toContain(`{reason="${reason}"} 3`);
    expect(logged.filter((line) => line.includes(text))).toHaveLength(1);
    mend();
    await countLooks(10);
    const { warnings, observed } = await readStatus();
    expect(warnings.join()).not.toContain(text);
    expect(observed?.state).toBe("healthy");
  },
);
