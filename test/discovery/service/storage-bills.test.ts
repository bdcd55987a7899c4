/** The exact bounds of `StorageLimit`, over a registry whose use the test sets. */
import { expect, test } from "vitest";
import { Usage } from "#discovery/registry/usage.ts";
import type { TokenCluster } from "#discovery/rules/cluster.ts";
import { confirmFounder, registerMember } from "#discovery/rules/cluster-rules.ts";
import { estimateStoredBytes, getPrepaidBytes } from "#discovery/rules/storage/stored-size.ts";
import {
  type ChangeCost,
  chargeRegistration,
  StorageLimit,
  type StorageOptions,
  type StorageReservation,
} from "#discovery/service/storage-limit.ts";
import { getErrorCode, RefusedError } from "#lib/errors.ts";
import { identifyClient } from "#lib/limits/client.ts";
import { ClientTally } from "#lib/limits/client-tally.ts";
import { getNodeId, NOW, newCluster, request, withRegistrations } from "../support/make.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
const FROM = "192.0.2.1";
const NEIGHBOUR = "192.0.2.2";
const CLUSTER = newCluster(3, { caller: { from: FROM } });
const PRICE = getPrepaidBytes(CLUSTER);

class FakeUsage extends Usage {
  keepsHistory = false;
  space: { capacity: number | undefined; used: number } = { capacity: 1000 * MIB, used: 0 };
  readonly written: [address: string, bytes: number][] = [];

  readonly versions = new ClientTally();

  protected override get history(): readonly ClientTally[] {
    return [this.versions];
  }

  hold(address: string, bytes: number): void {
    this.held.add(identifyClient(address), bytes);
  }

  override recordWrite(address: string, bytes: number): void {
    this.written.push([address, bytes]);
  }
}

function open(options: StorageOptions = {}) {
  const usage = new FakeUsage();
  const limit = new StorageLimit(usage, options);
  /** Charges a change. Returns "ok", or the code of the rejection. */
  const charge = (before?: TokenCluster, after = CLUSTER, cost?: ChangeCost, from = FROM): string => {
    const bill = limit.createReservation(from);
    try {
      bill.charge(before, after, cost);
      return "ok";
    } catch (error) {
      return getErrorCode(error);
    } finally {
      bill.close();
    }
  };
  return { usage, limit, charge };
}

test.for([
  [1000, undefined, 500, 500],
  [100_000, undefined, 4096, 4096],
  [1000, 900, 900, 600],
  [undefined, undefined, 1024, 1024],
  [undefined, 5000, 5000, 5000],
] as const)(
  "a store of %s MiB with --storage-limit %s has a limit of %i MiB, and %i free",
  ([capacity, flag, max, free]) => {
    const { usage, limit } = open({ storageBytesMax: flag && flag * MIB });
    usage.space.capacity = capacity && capacity * MIB;
    expect(limit.state).toMatchObject({ limit: max * MIB, free: free * MIB, problem: undefined });
  },
);

test("a registry is full 32 KiB before the sixteenth that needs a key, and never reports less than none", () => {
  const { usage, limit, charge } = open({ storageBytesMax: MIB });
  usage.hold("10.0.0.1", MIB - 96 * KIB);
  expect([charge(), limit.state.problem]).toEqual(["ok", undefined]);
  usage.hold("10.0.0.1", 1);
  expect([charge(), limit.state.problem]).toEqual(["storage_full", expect.any(String)]);
  usage.hold("10.0.0.1", MIB);
  expect(limit.state).toMatchObject({ free: 0, refused: { total: 1, network: 0 } });
});

test("a network may hold an eighth of the free space, and then each of its clients a 256th of that", () => {
  const { usage, limit, charge } = open({ storageBytesMax: 500 * MIB });
  // The store's own measurement leaves 128 MiB beside the part that needs a key, whatever the clients hold.
  usage.space.used = (472 - 500 / 16) * MIB;
  usage.hold(FROM, 64 * KIB - PRICE + 1);
  usage.hold(NEIGHBOUR, 16 * MIB - 64 * KIB - 1);
  expect(charge()).toBe("ok");
  usage.hold(NEIGHBOUR, 1);
  expect([charge(), limit.state.refused]).toEqual(["share_used", { total: 0, network: 1 }]);
  usage.hold(NEIGHBOUR, MIB);
  usage.hold(FROM, -1);
  expect(charge()).toBe("ok");
});

test("a client with a key has no share and can use the last sixteenth, but a proxy of its token cannot", () => {
  const { usage, charge } = open({ storageBytesMax: MIB });
  usage.hold(FROM, MIB - 64 * KIB);
  const keyed = newCluster(1, { caller: { from: FROM, keyName: "ops" } });
  const complete = withRegistrations(keyed, request(1));
  expect([charge(), charge(undefined, keyed)]).toEqual(["storage_full", "ok"]);
  expect(charge(complete, withRegistrations(complete, request(2)))).toBe("storage_full");
});

test("trusted clients have no shares, and only the store's measured size limits them", () => {
  const { usage, charge } = open({ storageBytesMax: MIB, trustsClients: true });
  usage.hold(FROM, 2 * MIB);
  expect(charge()).toBe("ok");
  usage.space.used = MIB;
  expect(charge()).toBe("storage_full");
});

test("the service's own requests have no share", () => {
  const { usage, charge } = open({ storageBytesMax: MIB });
  usage.hold("", MIB / 2);
  expect(charge(undefined, newCluster(3), {}, "")).toBe("ok");
});

test("a bill reserves its space once, however often its decision runs, and releases it when it closes", () => {
  const { usage, limit } = open({ storageBytesMax: MIB });
  const bill = limit.createReservation(FROM);
  bill.charge(undefined, CLUSTER);
  bill.charge(undefined, CLUSTER);
  expect(limit.state.free).toBe(MIB - PRICE);
  bill.close();
  expect([limit.state.free, usage.written]).toEqual([MIB, []]);
});

test("a store with history charges each version to its sender, but nothing for a rejected change", () => {
  const { usage, limit, charge } = open({ storageBytesMax: MIB });
  usage.keepsHistory = true;
  const size = estimateStoredBytes(CLUSTER);
  charge(CLUSTER, CLUSTER, { writes: 3 }, NEIGHBOUR);
  const bill = limit.createReservation(FROM);
  bill.charge(CLUSTER, CLUSTER);
  expect(limit.state.free).toBe(MIB - size);
  usage.hold(FROM, MIB);
  expect(() => bill.charge(CLUSTER, CLUSTER)).toThrow(RefusedError);
  bill.close();
  expect(usage.written).toEqual([[NEIGHBOUR, 3 * size]]);
});

test("a store with history takes prepaid changes up to 85 % of its capacity, and one without always does", () => {
  const { usage, limit, charge } = open();
  const pay = () => charge(CLUSTER, withRegistrations(CLUSTER, request(1)), { isPrepaid: true });
  usage.space.used = 1000 * MIB;
  expect(pay()).toBe("ok");
  usage.keepsHistory = true;
  usage.space.used = 850 * MIB;
  limit.checkWritable();
  expect(pay()).toBe("ok");
  usage.space.used += 1;
  expect(pay()).toBe("storage_full");
  expect(() => limit.checkWritable()).toThrow(expect.objectContaining({ code: "registry_full" }));
});

test("the history of a prepaid change is charged to the token's creator, whichever network sends it", () => {
  const { usage, charge } = open();
  usage.keepsHistory = true;
  charge(CLUSTER, withRegistrations(CLUSTER, request(1)), { isPrepaid: true }, "198.51.100.1");
  expect(usage.written).toEqual([[FROM, expect.any(Number)]]);
});

test("history that exceeds the limit stops neither clients with a key nor the bootstraps of other networks", () => {
  const { usage, charge } = open();
  const hostile = newCluster(3, { caller: { from: "198.51.100.1" } });
  const keyed = newCluster(3, { caller: { from: FROM, keyName: "ops" } });
  const bloated = {
    ...CLUSTER,
    refusals: [{ time: NOW, name: "", address: FROM, reason: "x".repeat(2 * PRICE) }],
  };
  const register = (cluster: TokenCluster) =>
    charge(cluster, withRegistrations(cluster, request(1)), { isPrepaid: true });
  usage.keepsHistory = true;
  usage.versions.add(identifyClient("198.51.100.2"), 600 * MIB);
  usage.space.used = 600 * MIB;
  expect([hostile, bloated].map(register)).toEqual(["ok", "ok"]);
  usage.space.used += 1;
  expect([hostile, bloated, CLUSTER, keyed].map(register)).toEqual([
    "storage_full",
    "storage_full",
    "ok",
    "ok",
  ]);
  expect([charge(), charge(undefined, keyed)]).toEqual(["storage_full", "ok"]);
});

test("the list of networks has the largest ones, and those with the most rejections", () => {
  const { usage, limit } = open();
  for (let n = 1; n <= 30; n++) usage.hold(`10.0.${n}.1`, (n * 7) % 31);
  usage.versions.add(identifyClient("10.0.1.1"), 100);
  for (const from of [FROM, NEIGHBOUR, "10.0.1.1"]) limit.countRejection(from);
  expect(limit.describe(4).networks).toEqual([
    { network: "10.0.1.0/24", bytes: 107, rejections: 1 },
    { network: "10.0.22.0/24", bytes: 30, rejections: 0 },
    { network: "10.0.13.0/24", bytes: 29, rejections: 0 },
    { network: "192.0.2.0/24", bytes: 0, rejections: 2 },
  ]);
});

test("a token above 1 MiB takes only changes that cost nobody anything", () => {
  const { usage, charge } = open();
  const refusal = { time: NOW, name: "", address: NEIGHBOUR, reason: "x".repeat(MIB) };
  const large = { ...CLUSTER, refusals: [refusal] };
  expect(charge(CLUSTER, large)).toBe("too_many_members");
  usage.keepsHistory = true;
  expect(charge(large, withRegistrations(large, request(1)), { isPrepaid: true })).toBe("ok");
  // The member is not charged for rewriting data that another client added.
  expect(usage.written).toEqual([[FROM, PRICE]]);
});

test("a full registry rejects a new proxy, but lets a member repeat its registration", () => {
  const { usage, limit } = open({ storageBytesMax: 0 });
  usage.keepsHistory = true;
  const pay = (cluster: TokenCluster, n: number, bill: StorageReservation = limit.createReservation(FROM)) =>
    chargeRegistration(bill, cluster, registerMember(cluster, request(n), { now: NOW, nextIndex: 9 }));
  const single = newCluster(1);
  const complete = withRegistrations(single, request(1));
  const waiting = withRegistrations(newCluster(2), request(1));
  const confirmed = confirmFounder(waiting, getNodeId(1), 3)?.cluster ?? waiting;
  expect([pay(single, 1), pay(confirmed, 1)]).toEqual([true, false]);
  expect(() => pay(complete, 2)).toThrow(expect.objectContaining({ code: "storage_full" }));
});
