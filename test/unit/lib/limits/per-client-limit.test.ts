/** Each client has a limited number of slots, and an IPv6 client is its /64. */
import { expect, test } from "vitest";
import { PerClientLimit } from "#lib/limits/per-client-limit.ts";

test("a client can take slots up to its limit, and take a released slot again", () => {
  const slots = new PerClientLimit(2);
  const one = slots.getSlots("10.0.0.1");
  expect([one.take(), one.take(), one.fullLevel, one.take()]).toEqual([true, true, "address", false]);
  expect(slots.getSlots("10.0.0.2").take()).toBe(true);
  // All handles for the same client share its slots.
  slots.getSlots("::ffff:10.0.0.1").release();
  expect([one.fullLevel, one.take(), one.take()]).toEqual([undefined, true, false]);
});

test("a per-client limit of 0 means unlimited", () => {
  const client = new PerClientLimit(0).getSlots("10.0.0.1");
  expect(Array.from({ length: 100 }, () => client.take())).not.toContain(false);
});

test.for([(n: number) => `10.0.0.${n}`, (n: number) => `2001:db8:1:${n}::1`])(
  "the addresses of a network share ten times the limit (%#)",
  (toAddress) => {
    const limit = new PerClientLimit(1);
    for (let n = 0; n < 10; n++) expect(limit.getSlots(toAddress(n)).take()).toBe(true);
    const late = limit.getSlots(toAddress(10));
    expect([late.take(), late.fullLevel, limit.getSlots("10.0.1.1").take()]).toEqual([
      false,
      "network",
      true,
    ]);
    limit.getSlots(toAddress(0)).release();
    expect(late.take()).toBe(true);
  },
);
