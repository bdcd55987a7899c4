import { expect, test } from "vitest";
import { lookupFailure, systemResolver } from "#wire/client/resolver.ts";

test("an address is its own", async () => {
  expect(await systemResolver.addresses("192.0.2.1")).toEqual(["192.0.2.1"]);
  expect(await systemResolver.addresses("::1")).toEqual(["::1"]);
});

test("the system's hosts count", async () => {
  const found = await systemResolver.addresses("localhost");
  expect(found.every((address) => ["127.0.0.1", "::1"].includes(address))).toBe(true);
});

test("a name without an end, that no zone can have, is refused with its code", async () => {
  const error: unknown = await systemResolver.services("_x._tcp..").catch((caught: unknown) => caught);
  expect(lookupFailure("_x", error)).toMatch(/^lookup _x: /);
});
