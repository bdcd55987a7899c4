import { describe, expect, test } from "vitest";
import type { Token } from "#discovery/rules/cluster.ts";
import { getDnsLabel } from "#discovery/rules/dns/dns-label.ts";
import { isHashedLabel, plainLabelToToken } from "#discovery/rules/dns/domain-name.ts";
import { hashToken } from "#discovery/rules/hash-token.ts";

const minted = "0123456789abcdef0123456789abcdef";

describe("DNS labels of tokens", () => {
  // The expected labels were computed independently. They must never change, because running clusters use them as DNS
  // names.
  test.each([
    [minted, "dnsb165824c354457a6ff432dc720974fbd"],
    [`${minted}01234567`, "dnsc6358aa8672001be3794a143248b8541"],
    [`${minted}0123456789abcdef`, "dns7264b3a0cf711c58cc4c4e68f523d2d6"],
  ])("are a fixed hash for the generated token %s", (token, label) => {
    expect(getDnsLabel({ token: token as Token })).toBe(label);
    expect(isHashedLabel(label)).toBe(true);
    expect(label).not.toContain(hashToken(token as Token));
  });

  test("map a custom token to its name and back", () => {
    expect(getDnsLabel({ token: "discovery/my-cluster" as Token })).toBe("my-cluster");
    expect(plainLabelToToken("my-cluster")).toBe("discovery/my-cluster");
  });

  test.each([
    ["discovery/My-Cluster", "DNS cannot distinguish it from my-cluster"],
    [`discovery/${minted}`, "it would collide with a generated token"],
    [`discovery/dns${minted}`, "it would collide with a hashed label"],
    ["discovery/a/b", "two folders"],
    ["discovery/a.b", "two labels"],
    ["discovery/-a", "not a host label"],
    [`discovery/${"a".repeat(64)}`, "too long"],
    ["_etcd/registry/a", "another folder"],
    ["discovery/", "no name"],
  ])("do not exist for %s: %s", (token) => {
    expect(getDnsLabel({ token: token as Token })).toBeUndefined();
  });

  test("map to no token if they are not host labels", () => {
    expect(plainLabelToToken("a_b")).toBeUndefined();
    expect(plainLabelToToken("")).toBeUndefined();
  });
});
