import { describe, expect, test } from "vitest";
import { UsageError } from "#lib/errors.ts";
import { Networks, normalizeAddress } from "#lib/networks.ts";

describe("a set of networks", () => {
  const networks = new Networks(["10.1.0.0/16", "192.0.2.7", "2001:db8::/32", "fe80::1", "::ffff:192.0.2.9"]);

  test.each([
    "10.1.255.255",
    "192.0.2.7",
    "192.0.2.9",
    "::ffff:10.1.2.3",
    "2001:db8:ffff::1",
    "fe80::1%eth0",
  ])("contains %s", (address) => {
    expect(networks.has(address)).toBe(true);
  });

  test.each(["10.2.0.0", "192.0.2.8", "::ffff:10.2.0.0", "2001:db9::1", "fe80::2", "", "nonsense"])(
    "does not contain %j",
    (address) => {
      expect(networks.has(address)).toBe(false);
    },
  );
});

test("an empty set contains no address, and 0.0.0.0/0 contains IPv4 addresses only", () => {
  expect(new Networks([]).has("127.0.0.1")).toBe(false);
  expect(new Networks(["0.0.0.0/0"]).has("203.0.113.9")).toBe(true);
  expect(new Networks(["0.0.0.0/0"]).has("2001:db8::1")).toBe(false);
});

test.each([
  "10.0.0.0/33",
  "10.0.0.0/",
  "10.0.0.0/8/8",
  "2001:db8::/129",
  "example.com",
  "",
  "/8",
  "10.0.0/8",
])("%j is rejected as a network", (text) => {
  expect(() => new Networks([text])).toThrow(UsageError);
});

test("normalizeAddress removes the IPv4-mapped prefix and the zone", () => {
  expect(normalizeAddress("::ffff:10.0.0.1")).toBe("10.0.0.1");
  expect(normalizeAddress("::FFFF:10.0.0.1")).toBe("10.0.0.1");
  expect(normalizeAddress("fe80::1%eth0")).toBe("fe80::1");
  expect(normalizeAddress("2001:db8::1")).toBe("2001:db8::1");
});
