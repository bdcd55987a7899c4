import { expect, test } from "vitest";
import { FairPool } from "#lib/limits/fair-pool.ts";

function fill(...ips: string[]): FairPool<number> {
  const pool = new FairPool<number>();
  for (const [item, ip] of ips.entries()) pool.add(item, ip);
  return pool;
}

test("the heaviest address of the heaviest network is evicted first, even if another address holds more", () => {
  const lone = Array.from({ length: 3 }, () => "192.0.2.1");
  const pool = fill(...lone, "2001:db8:1:1::1", "2001:db8:1:2::1", "2001:db8:1:2::2", "2001:db8:1:3::1");
  expect([...pool.heaviest]).toEqual([4, 5]);
  pool.delete(4);
  pool.delete(5);
  pool.delete(5);
  expect([[...pool.heaviest], pool.size]).toEqual([[0, 1, 2], 5]);
});

test("among equal networks, the newest is evicted last", () => {
  const pool = fill(...Array.from({ length: 50 }, (_, at) => `10.0.${at}.1`));
  for (let item = 0; item < 50; item++) {
    expect([...pool.heaviest]).toEqual([item]);
    pool.delete(item);
  }
  expect(pool.heaviest.size).toBe(0);
});

test("an item that moves to another client counts only there", () => {
  const pool = fill("10.0.0.1", "10.0.0.1", "10.0.1.1");
  pool.add(0, "10.0.1.1");
  expect([[...pool.heaviest], pool.size]).toEqual([[2, 0], 3]);
});

test("weights decide which client is the heaviest, and a resized item keeps its age", () => {
  const pool = fill("10.0.0.1", "10.0.0.1", "10.0.1.1", "10.0.1.1", "10.0.1.1");
  pool.resize(0, 10);
  expect([[...pool.heaviest], pool.weight]).toEqual([[0, 1], 14]);
  pool.add(2, "10.0.1.1", 20);
  expect([[...pool.heaviest], pool.weight]).toEqual([[3, 4, 2], 33]);
});
