/** Each client has a limited number of slots, and an IPv6 client is its /64. */
import { expect, test } from "vitest";
import { clientKey, PerClientLimit } from "#lib/limits/per-client-limit.ts";

test("a client can take slots up to its limit, and take a released slot again", () => {
  const slots = new PerClientLimit(2);
  const one = slots.of("10.0.0.1");
  expect([one.take(), one.take(), one.isFull, one.take()]).toEqual([true, true, true, false]);
  expect(slots.of("10.0.0.2").take()).toBe(true);
  // All handles for the same client share its slots.
  slots.of("::ffff:10.0.0.1").release();
  expect([one.isFull, one.take(), one.take()]).toEqual([false, true, false]);
});

test("a per-client limit of 0 means unlimited", () => {
  const client = new PerClientLimit(0).of("10.0.0.1");
  expect(Array.from({ length: 100 }, () => client.take())).not.toContain(false);
});

test("clientKey is the address for IPv4, and the /64 for IPv6", () => {
  expect(clientKey("10.0.0.1")).toBe("10.0.0.1");
  expect(clientKey("::ffff:10.0.0.1")).toBe("10.0.0.1");
  expect(clientKey("2001:db8::1")).toBe(clientKey("2001:db8:0:0:ffff::2"));
  expect(clientKey("2001:db8::1")).not.toBe(clientKey("2001:db8:0:1::1"));
  expect(clientKey("")).toBe("");
});
