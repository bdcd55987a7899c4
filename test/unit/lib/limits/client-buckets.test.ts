import { expect, test } from "vitest";
import { ClientBuckets } from "#lib/limits/client-buckets.ts";

const QUOTA = { burst: 2, perSecond: 2 / 3600, clientsMax: 2 };

test("a client gets its burst, and then one token after exactly the announced wait", () => {
  const buckets = new ClientBuckets(QUOTA);
  expect([1, 2, 3, 4].map(() => buckets.take("10.0.0.1", 0))).toEqual([0, 0, 1800, 1800]);
  expect(buckets.take("10.0.0.2", 0)).toBe(0);
  expect(buckets.take("10.0.0.1", 1_799_999)).toBe(1);
  expect([1, 2].map(() => buckets.take("10.0.0.1", 1_800_000))).toEqual([0, 1800]);
});

test("a client that overdraws its bucket waits until it has paid the debt", () => {
  const buckets = new ClientBuckets(QUOTA);
  buckets.spend("10.0.0.1", 0, 5);
  expect(buckets.getWaitSeconds("10.0.0.1", 0)).toBe(4 * 1800);
});

test("beyond the limit on tracked clients, the longest idle client regains its quota", () => {
  const buckets = new ClientBuckets(QUOTA);
  const clients = ["10.0.0.1", "10.0.0.2", "10.0.0.3"];
  for (const client of clients) buckets.spend(client, 0, 2);
  expect(clients.map((client) => buckets.getWaitSeconds(client, 0))).toEqual([0, 1800, 1800]);
});

test("the addresses of a network share ten times the quota, and a rejected request costs nothing", () => {
  const buckets = new ClientBuckets({ burst: 1, perSecond: 1, clientsMax: 100 });
  for (let n = 0; n < 20; n++) buckets.take("2001:db8:1::1", 0);
  for (let n = 1; n < 10; n++) expect(buckets.take(`2001:db8:1:${n}::1`, 0)).toBe(0);
  expect([buckets.take("2001:db8:1:ff::1", 0), buckets.take("2001:db8:2::1", 0)]).toEqual([1, 0]);
  expect(buckets.findEmptyLevel("2001:db8:1::1", 0)).toBe("address");
  expect(buckets.findEmptyLevel("2001:db8:1:ff::1", 0)).toBe("network");
  expect(buckets.take("2001:db8:1:ff::1", 100)).toBe(0);
});
