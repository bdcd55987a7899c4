import { describe, expect, test } from "vitest";
import { isWithin, normalizeDomain } from "#discovery/rules/dns/domain-name.ts";

describe("a domain", () => {
  test.each([
    ["Example.COM.", "example.com"],
    ["a-1.b.example", "a-1.b.example"],
    ["example", undefined],
    ["", undefined],
    ["a..b", undefined],
    ["-a.example", undefined],
    ["a_b.example", undefined],
    ["10.0.0.1", undefined],
    [`${"a".repeat(64)}.example`, undefined],
    [`${"a".repeat(63)}.example`, `${"a".repeat(63)}.example`],
    [`${"a.".repeat(126)}a`, `${"a.".repeat(126)}a`],
    [`${"a.".repeat(126)}ab`, undefined],
    ["*.example.com", undefined],
  ])("%j is normalized to %s", (text, domain) => {
    expect(normalizeDomain(text)).toBe(domain);
  });

  test("is within itself and its parent domains, at label boundaries only", () => {
    expect(isWithin("example.com", "example.com")).toBe(true);
    expect(isWithin("a.example.com", "example.com")).toBe(true);
    expect(isWithin("badexample.com", "example.com")).toBe(false);
    expect(isWithin("com", "example.com")).toBe(false);
  });
});
