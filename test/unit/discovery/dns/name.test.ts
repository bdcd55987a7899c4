import { describe, expect, test } from "vitest";
import { getChildLabel, getParentDomain, isBelow, isName } from "#discovery/dns/zone.ts";
import { isHostLabel } from "#discovery/rules/dns/domain-name.ts";

describe("isName", () => {
  const of63 = "a".repeat(63);
  test.each([
    ["a", true],
    ["_etcd-server._tcp.Example.COM", true],
    [of63, true],
    [`${of63}.${of63}.${of63}.${"a".repeat(61)}`, true],
    [`${of63}.${of63}.${of63}.${"a".repeat(62)}`, false],
    [`${of63}a`, false],
    ["", false],
    [".", false],
    ["a.", false],
    ["a..b", false],
    ["a b", false],
    ["münchen", false],
    ["a\n", false],
  ])("of %j is %j", (name, usable) => expect(isName(name)).toBe(usable));
});

describe("isHostLabel", () => {
  test.each([
    ["infra0", true],
    ["0", true],
    ["a-b", true],
    ["a".repeat(63), true],
    ["a".repeat(64), false],
    ["-a", false],
    ["a-", false],
    ["a_b", false],
    ["a.b", false],
    ["", false],
  ])("of %j is %j", (label, usable) => expect(isHostLabel(label)).toBe(usable));
});

test("isBelow matches only at a label boundary, and not the name itself", () => {
  expect(isBelow("a.example.com", "example.com")).toBe(true);
  expect(isBelow("example.com", "example.com")).toBe(false);
  expect(isBelow("xexample.com", "example.com")).toBe(false);
  expect([isBelow("com", ""), isBelow("", "")]).toEqual([true, false]);
});

test("getChildLabel returns the label next to an ancestor, and getParentDomain drops the first label", () => {
  expect(getChildLabel("a.b.c.d", "d")).toBe("c");
  expect(getChildLabel("c.d", "d")).toBe("c");
  expect(getChildLabel("a.b", "")).toBe("b");
  expect([getParentDomain("a.b.c"), getParentDomain("a"), getParentDomain("")]).toEqual(["b.c", "", ""]);
});
