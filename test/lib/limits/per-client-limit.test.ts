/** Each client has a limited number of slots, and an IPv6 client is its /64. */
import { expect, test } from "vitest";
import { clientKey, PerClientLimit } from "#lib/limits/per-client-limit.ts";

test("a client takes what it may have, and what it has left can be taken again", () => {
  const slots = new PerClientLimit(2);
  const one = slots.of("10.0.0.1");
  expect([one.take(), one.take(), one.isFull, one.take()]).toEqual([true, true, true, false]);
  expect(slots.of("10.0.0.2").take()).toBe(true);
  // All handles for the same client share its slots.
  slots.of("::ffff:10.0.0.1").release();
  expect([one.isFull, one.take(), one.take()]).toEqual([false, true, false]);
});

test("0 is no limit", () => {
  const client = new PerClientLimit(0).of("10.0.0.1");
  expect(Array.from({ length: 100 }, () => client.take())).not.toContain(false);
});

test("an IPv4 client is its address, an IPv6 one its /64", () => {
  expect(clientKey("10.0.0.1")).toBe("10.0.0.1");
  expect(clientKey("::ffff:10.0.0.1")).toBe("10.0.0.1");
  expect(clientKey("2001:db8::1")).toBe(clientKey("2001:db8:0:0:ffff::2"));
  expect(clientKey("2001:db8::1")).not.toBe(clientKey("2001:db8:0:1::1"));
  expect(clientKey("")).toBe("");
});
