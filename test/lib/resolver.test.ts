import { expect, test } from "vitest";
import { lookupFailure, systemResolver } from "#lib/resolver.ts";

test("the system resolver returns an IP address unchanged", async () => {
  expect(await systemResolver.addresses("192.0.2.1")).toEqual(["192.0.2.1"]);
  expect(await systemResolver.addresses("::1")).toEqual(["::1"]);
});

test("the system resolver resolves localhost to loopback addresses", async () => {
  const found = await systemResolver.addresses("localhost");
  expect(found.every((address) => ["127.0.0.1", "::1"].includes(address))).toBe(true);
});

test("an SRV lookup of a malformed name fails with an error that names it", async () => {
  const error: unknown = await systemResolver.services("_x._tcp..").catch((caught: unknown) => caught);
  expect(lookupFailure("_x", error)).toMatch(/^lookup _x: /);
});
