/** The exact bounds of `StorageLimit`, over a registry whose use the test sets. */
import { expect, test } from "vitest";
import { HealthTally, type History, NetworkSums, type Space } from "#discovery/registry/usage.ts";
import type { TokenCluster } from "#discovery/rules/cluster.ts";
import { type Amounts, computeFootprint } from "#discovery/rules/footprint.ts";
import { StorageLimit, type StorageOptions } from "#discovery/service/storage-limit.ts";
import { getErrorCode } from "#lib/errors.ts";
import { identifyClient } from "#lib/limits/client.ts";
import { createLogger } from "#lib/log/logger.ts";
import {
  HOUR_MS,
  listMembers,
  NOW,
  newCluster,
  newCompleteCluster,
  newDnsCluster,
  request,
  withRegistrations,
} from "../support/make.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
const FROM = "192.0.2.1";
const OTHER = "198.51.100.1";
const CLUSTER = newCluster(1, { caller: { from: FROM } });
const FOUNDED = withRegistrations(CLUSTER, request(1));
const WITH_PROXY = withRegistrations(FOUNDED, request(2));
const KEYED = { ...CLUSTER, createdBy: "ops" };
const PERMANENT = newCluster(1, { caller: { from: FROM }, settings: { domain: "example.com" } });
const ETCD: History = { problem: undefined, frontEnds: 1, recordWrite: () => {} };

/** By default, the limit is 1,024 MiB, of which strangers may use 960. */
function open(options: StorageOptions = {}, history?: History) {
  const clock = { now: 0 };
  const usage = {
    sums: new NetworkSums(),
    health: new HealthTally(),
    isCounting: false,
    blindSpots: [],
    space: { capacity: 2048 * MIB, used: 0 } as Space,
    ...(history && { history }),
  };
  const limit = new StorageLimit(usage, options, () => clock.now);
  /** Returns "ok", or the code of the rejection. */
  const charge = (
    before?: TokenCluster,
    after: TokenCluster = CLUSTER,
    isEssential = false,
    from = FROM,
  ): string => {
    const reservation = limit.createReservation(from);
    try {
      reservation.charge(before, after, isEssential);
      return "ok";
    } catch (error) {
      return getErrorCode(error);
    } finally {
      reservation.close();
    }
  };
  const hold = (address: string, amounts: Partial<Amounts>): void => {
    const none = { baseBytes: 0, extraBytes: 0, protectedBytes: 0, permanentBytes: 0, permanentTokens: 0 };
    usage.sums.add(identifyClient(address).network, { ...none, ...amounts }, 1);
  };
  const measure = (part: number): void => {
    usage.space = { ...usage.space, used: part * 2048 * MIB };
  };
  return { usage, limit, clock, charge, hold, measure };
}

test.for([
  [100 * MIB, undefined, 50 * MIB],
  [100_000 * MIB, undefined, 4096 * MIB],
  [undefined, undefined, 1024 * MIB],
  [100 * MIB, MIB, MIB],
])("with a capacity of %s and the flag at %s, the limit is %s", ([capacity, storageBytesMax, expected]) => {
  const { usage, limit } = open({ storageBytesMax });
  usage.space = { capacity, used: 0 };
  expect(limit.state.limit).toBe(expected);
});

test("proxies take at most an eighth of the room, so that they cannot get other networks' tokens evicted", () => {
  const { charge, hold } = open();
  hold(FROM, { extraBytes: 256 * KIB });
  hold(OTHER, { extraBytes: 119 * MIB });
  expect(charge(FOUNDED, WITH_PROXY)).toBe("ok");
  hold(OTHER, { extraBytes: MIB });
  expect([charge(FOUNDED, WITH_PROXY), charge(), charge(CLUSTER, FOUNDED)]).toEqual([
    "share_used",
    "ok",
    "ok",
  ]);
  // A small network can still add its proxies.
  hold(FROM, { extraBytes: -KIB });
  expect(charge(FOUNDED, WITH_PROXY)).toBe("ok");
});

test("a trusted registry without tokens is not full, even if its journal or history exceeds the limit", () => {
  const { charge, measure } = open({ trustsClients: true, storageBytesMax: 8 * MIB });
  measure(0.01);
  expect(charge()).toBe("ok");
});

test("a full registry takes founders, and keeps its last sixteenth for tokens with a key but not for their proxies", () => {
  const { limit, charge, hold } = open();
  hold(OTHER, { baseBytes: 960 * MIB - 32 * KIB });
  expect([charge(), limit.state.problem]).toEqual(["ok", undefined]);
  hold(OTHER, { baseBytes: 1 });
  expect([charge(), charge(FOUNDED, WITH_PROXY), charge(CLUSTER, FOUNDED)]).toEqual([
    "storage_full",
    "storage_full",
    "ok",
  ]);
  expect(limit.state.problem).toContain("nearly full");
  expect([charge(undefined, KEYED), charge(KEYED, { ...WITH_PROXY, createdBy: "ops" })]).toEqual([
    "ok",
    "storage_full",
  ]);
  hold(OTHER, { baseBytes: 100 * MIB });
  expect([charge(undefined, KEYED), limit.state.free]).toEqual(["storage_full", 0]);
});

test("a network's tokens and their proxies have separate limits", () => {
  const tokens = open();
  tokens.hold(FROM, { baseBytes: 60 * MIB - 1 });
  expect(tokens.charge()).toBe("ok");
  tokens.hold(FROM, { baseBytes: 1 });
  expect([tokens.charge(), tokens.charge(FOUNDED, WITH_PROXY)]).toEqual(["share_used", "ok"]);
  const proxies = open();
  proxies.hold(FROM, { extraBytes: 3.75 * MIB });
  expect([proxies.charge(), proxies.charge(FOUNDED, WITH_PROXY, false, OTHER)]).toEqual(["ok", "share_used"]);
});

test("only small networks can use the last eighth of the registry, or of the half for protected tokens", () => {
  const all = open();
  all.hold(OTHER, { baseBytes: 840 * MIB });
  all.hold(FROM, { baseBytes: 256 * KIB - 1 });
  expect(all.charge()).toBe("ok");
  all.hold(FROM, { baseBytes: 1 });
  expect(all.charge()).toBe("storage_full");

  const half = open();
  half.hold(OTHER, { protectedBytes: 448 * MIB });
  expect(half.charge(undefined, PERMANENT)).toBe("ok");
  half.hold(FROM, { baseBytes: 256 * KIB });
  expect([half.charge(undefined, PERMANENT), half.charge()]).toEqual(["storage_full", "ok"]);
});

test("trusted clients have no limit per network, and only the store's measured size limits them", () => {
  const { charge, hold, measure } = open({ trustsClients: true });
  hold(FROM, { baseBytes: 2000 * MIB });
  expect(charge()).toBe("ok");
  measure(0.5);
  expect(charge()).toBe("storage_full");
});

test("a reservation holds its space once, however often its decision runs, and releases it when it closes", () => {
  const { limit } = open();
  const { free } = limit.state;
  const reservation = limit.createReservation(FROM);
  for (const _ of [1, 2]) reservation.charge(undefined, CLUSTER);
  expect(limit.state.free).toBe(free - computeFootprint(CLUSTER).baseBytes);
  reservation.close();
  expect(limit.state.free).toBe(free);
});

test("etcd takes strangers' tokens up to 60 % of its quota, keyed ones up to 80 %, and founders up to 85 %", () => {
  const { limit, charge, measure } = open({}, ETCD);
  const countAccepted = (part: number): number => {
    measure(part);
    return [charge(), charge(undefined, KEYED), charge(CLUSTER, FOUNDED, true)].filter((it) => it === "ok")
      .length;
  };
  expect([0.59, 0.61, 0.81, 0.86].map(countAccepted)).toEqual([3, 2, 1, 0]);
  expect(() => limit.checkWritable()).toThrow("compact its etcd cluster");
  const sqlite = open();
  sqlite.measure(0.99);
  expect(sqlite.charge(CLUSTER, FOUNDED, true)).toBe("ok");
});

test("a network that has used up its writes to etcd can still found clusters, and can write again later", () => {
  const { charge, clock, measure } = open({}, ETCD);
  measure(0.3);
  const large = {
    ...CLUSTER,
    refusals: [{ time: NOW, name: "", address: OTHER, reason: "x".repeat(MIB / 2) }],
  };
  const outcomes = Array.from({ length: 30 }, () => charge(large, large));
  expect(outcomes.indexOf("share_used")).toBe(10);
  expect([
    charge(),
    charge(CLUSTER, FOUNDED, true),
    charge(undefined, KEYED),
    charge(undefined, CLUSTER, false, OTHER),
  ]).toEqual(["share_used", "ok", "ok", "ok"]);
  clock.now += HOUR_MS / 10;
  expect(charge()).toBe("ok");
});

test("a flood of changes to etcd is limited for its own network only, and not on a private service", () => {
  const large = { ...CLUSTER, settings: { label: "x".repeat(MIB / 2) } };
  const floodAndFound = (options: StorageOptions): string[] => {
    const { charge, measure } = open(options, ETCD);
    measure(0.26);
    for (let repeat = 0; repeat < 50; repeat++) charge(large, large, true);
    return [charge(CLUSTER, FOUNDED, true), charge(CLUSTER, FOUNDED, true, OTHER)];
  };
  expect(floodAndFound({})).toEqual(["share_used", "ok"]);
  expect(floodAndFound({ trustsClients: true })).toEqual(["ok", "ok"]);
});

test("a private service warns a CI of a thousand clusters a day months before it is full, and names a label", () => {
  const logged: string[] = [];
  const logger = createLogger("warn", (line) => logged.push(line));
  const { usage, limit, clock, charge, hold } = open({ trustsClients: true, logger }, ETCD);
  const dailyBytes = 1000 * computeFootprint(newCompleteCluster(3)).baseBytes;
  let warnedDays = 0;
  while (charge() === "ok") {
    if (limit.state.warning !== undefined) warnedDays++;
    expect(charge()).toBe("ok");
    expect(logged).toHaveLength(warnedDays);
    hold(FROM, { baseBytes: dailyBytes });
    usage.space = { ...usage.space, used: usage.space.used + dailyBytes };
    clock.now += 24 * HOUR_MS;
  }
  expect(warnedDays).toBeGreaterThan(50);
  for (const text of [logged[0], limit.state.warning, limit.state.problem])
    expect(text).toMatch(/should compact .* not enough, .*`quorate token purge --label LABEL`/);
  expect([limit.state.protectedLimit, limit.state.permanentLimit]).toEqual([Infinity, Infinity]);
});

test("a full private registry still lets a DNS token add a member", () => {
  const { charge, hold, measure } = open({ trustsClients: true });
  hold(OTHER, { baseBytes: 960 * MIB });
  measure(0.5);
  const [before, after] = [newDnsCluster(listMembers(1)), newDnsCluster(listMembers(1, 2))];
  expect([charge(), charge(before, after, true)]).toEqual(["storage_full", "ok"]);
});

test.for([undefined, 100 * MIB])(
  "with --storage-limit %s, a disk that another program has filled rejects, and nothing advises a deletion",
  (storageBytesMax) => {
    const { usage, limit, charge, hold } = open({ storageBytesMax });
    hold(FROM, { baseBytes: MIB });
    usage.space = { capacity: 2048 * MIB, used: MIB, diskBytes: 4096 * MIB };
    const { ownSizes } = limit;
    usage.space = { ...usage.space, capacity: MIB };
    expect([charge(), limit.ownSizes]).toEqual(["storage_full", ownSizes]);
    expect(limit.state.problem).toContain("should free disk space (see");
  },
);

test("a public service limits a network's rewrites even in an empty etcd, and still takes its founders", () => {
  let written = 0;
  const { charge } = open(
    { publicHost: "example.com" },
    { ...ETCD, recordWrite: (bytes) => (written += bytes) },
  );
  const large = { ...FOUNDED, settings: { label: "x".repeat(60 * KIB) } };
  for (let repeat = 0; repeat < 500; repeat++) charge(large, large);
  expect(written).toBeLessThan(20 * MIB);
  expect(charge(CLUSTER, FOUNDED, true)).toBe("ok");
});

test("a token of 1 MiB takes no more extra bytes, but still its founders", () => {
  const { charge } = open();
  const large = { ...CLUSTER, refusals: [{ time: NOW, name: "", address: OTHER, reason: "x".repeat(MIB) }] };
  expect([charge(CLUSTER, large), charge(large, withRegistrations(large, request(1)))]).toEqual([
    "too_many_members",
    "ok",
  ]);
});

test("the list of networks has the largest ones and those with the most rejections, and says if it is incomplete", () => {
  const { usage, limit, hold } = open();
  for (let n = 1; n <= 30; n++) hold(`10.0.${n}.1`, { baseBytes: (n * 7) % 31 });
  hold("10.0.1.1", { extraBytes: 100 });
  for (const from of [FROM, "192.0.2.2", "10.0.1.1"]) limit.countRejection(from);
  expect(limit.describe(4).networks).toEqual([
    { network: "10.0.1.0/24", bytes: 107, rejections: 1 },
    { network: "10.0.22.0/24", bytes: 30, rejections: 0 },
    { network: "10.0.13.0/24", bytes: 29, rejections: 0 },
    { network: "192.0.2.0/24", bytes: 0, rejections: 2 },
  ]);
  expect(limit.describe(4).counting).toBeUndefined();
  usage.isCounting = true;
  expect(limit.describe(4).counting).toBe(true);
});

test("with SQLite, a public service limits a network's rewrites for a minute, and still takes its founders", () => {
  const large = { ...FOUNDED, settings: { label: "x".repeat(60 * KIB) } };
  const countAccepted = (charge: ReturnType<typeof open>["charge"]): number =>
    Array.from({ length: 100 }, () => charge(large, large)).filter((outcome) => outcome === "ok").length;
  const { charge, clock } = open({ publicHost: "example.com" });
  expect(countAccepted(charge)).toBe(53);
  expect([charge(CLUSTER, FOUNDED, true), charge(undefined, CLUSTER, false, OTHER)]).toEqual(["ok", "ok"]);
  clock.now += 60_000;
  expect(countAccepted(charge)).toBeGreaterThan(20);
  expect(countAccepted(open({ trustsClients: true }).charge)).toBe(100);
});

test("with SQLite, the rewrite of a tiny token counts as a whole page", () => {
  const { charge } = open({ publicHost: "example.com" });
  const outcomes = Array.from({ length: 1000 }, () => charge(FOUNDED, FOUNDED));
  expect(outcomes.indexOf("share_used")).toBe(801);
});
