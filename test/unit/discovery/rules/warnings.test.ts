/** Risky configurations produce a warning, and sound ones do not. */
import { describe, expect, test } from "vitest";
import type { MemberId, Token, TokenCluster } from "#discovery/rules/cluster.ts";
import { listTokenWarnings } from "#discovery/rules/warnings.ts";
import { newCluster, newCompleteCluster, request, rules, withRegistrations } from "../support/make.ts";

function buildCluster(values: readonly string[], size = 3): TokenCluster {
  return withRegistrations(
    newCluster(size),
    ...values.map((value, at) => request(at + 1, { value, from: "127.0.0.1", discoveryUrls: [] })),
  );
}

test("a sound cluster of 3, 5 or 7 members has no warnings", () => {
  expect(listTokenWarnings(rules(), newCompleteCluster(3))).toEqual([]);
  expect(listTokenWarnings(rules(), newCompleteCluster(5))).toEqual([]);
  expect(listTokenWarnings(rules(), newCompleteCluster(7))).toEqual([]);
});

describe("a cluster size", () => {
  test.each([
    [1, "no fault tolerance"],
    [2, "2 members tolerate 0 failures, the same as 1; use 3"],
    [4, "4 members tolerate 1 failure, the same as 3; use 3 or 5"],
    [9, "wait for 5 of them"],
  ])("of %d gets a warning", (size, warning) => {
    const warnings = listTokenWarnings(rules(), newCluster(size));
    expect(warnings).toHaveLength(1);
    expect(warnings[0]).toContain(warning);
  });
});

describe("warnings about members", () => {
  test.each<[string, readonly string[], readonly string[]]>([
    ["mixed schemes", ["a=http://a.example:1,a=https://a.example:2"], ["mix http"]],
    ["loopback", ["a=http://127.0.0.1:1", "b=http://127.0.0.1:2"], ["loopback or unspecified"]],
    ["names that differ in case", ["a=http://a.example:1", "A=http://b.example:1"], ["differ only in case"]],
    ["an IP address under https", ["a=https://10.0.0.1:1"], ["subject alternative name"]],
    ["a public address without TLS", ["a=http://8.8.8.8:1"], ["without TLS"]],
    ["a link-local address", ["a=http://169.254.1.1:1"], ["link-local"]],
    [
      "two members on one host",
      ["a=http://a.example:1", "b=http://a.example:2"],
      ["share the host a.example"],
    ],
    [
      "one port for two schemes",
      ["a=http://a.example:1,a=https://a.example:2", "b=https://a.example:1,b=http://a.example:3"],
      ["mix http", "share the host", "both advertise a.example:1"],
    ],
    ["the default name", ["default=http://a.example:1"], ['named "default"']],
    ["white space in a name", ["a b=http://a.example:1"], ["white space"]],
  ])("report %s", (_what, values, expectedWarnings) => {
    const warnings = listTokenWarnings(rules(), buildCluster(values));
    expect(warnings).toHaveLength(expectedWarnings.length);
    for (const [at, warning] of expectedWarnings.entries()) expect(warnings[at]).toContain(warning);
  });

  test.each<[readonly string[], string]>([
    [["a=http://127.0.0.1:1"], '"a" advertises loopback'],
    [["a=http://127.0.0.1:1", "b=http://127.0.0.1:2"], '"a", "b" advertise loopback'],
    [["a=https://10.0.0.1:1"], '"a" advertises IP addresses with https'],
    [["a=http://8.8.8.8:1"], '"a" advertises public addresses'],
    [["a=http://169.254.1.1:1", "b=http://169.254.1.2:1"], '"a", "b" advertise link-local'],
  ])("use the right singular or plural for %j", (values, warning) => {
    expect(listTokenWarnings(rules(), buildCluster(values))[0]).toContain(warning);
  });

  test("report ids that do not match the other members' discovery URL", () => {
    const one = withRegistrations(newCluster(3), request(1), request(2, { id: "beef" as MemberId }));
    expect(listTokenWarnings(rules(), one)).toEqual([
      expect.stringMatching(/^the id of "m2" does not match .* unless it was .*, that member was started/),
    ]);
    const two = withRegistrations(one, request(3, { id: "beef2" as MemberId }));
    expect(listTokenWarnings(rules(), two)).toEqual([
      expect.stringMatching(/^the ids of "m2", "m3" do not match .* unless they were .*, those members were/),
    ]);
  });

  test("stop mentioning certificates once all members have registered", () => {
    const values = [1, 2, 3].map((n) => `m${n}=https://10.0.0.${n}:2380`);
    expect(listTokenWarnings(rules(), buildCluster(values.slice(0, 2)))).toEqual([
      expect.stringContaining("peer certificate"),
    ]);
    expect(listTokenWarnings(rules(), buildCluster(values))).toEqual([]);
  });

  test("ignore proxies", () => {
    const cluster = withRegistrations(newCompleteCluster(3), request(4, { value: "M1=https://8.8.8.8:1" }));
    expect(listTokenWarnings(rules(), cluster)).toEqual([]);
  });
});

test("a token that has no DNS name gets a warning", () => {
  const cluster = { ...newCluster(3), isCustom: true, token: "discovery/A" as Token };
  expect(listTokenWarnings(rules(), cluster)).toEqual([expect.stringContaining("no name in the DNS")]);
});

test("a member name that is not a valid host label below the cluster's domain gets a warning", () => {
  const one = withRegistrations(
    newCluster(3, { settings: { domain: "example.com" } }),
    request(1, { value: "infra_1=http://10.0.0.1:2380" }),
  );
  expect(listTokenWarnings(rules(), one)).toEqual([
    '"infra_1" cannot be a host name below example.com: its address record uses its member ID',
  ]);
  expect(
    listTokenWarnings(rules(), withRegistrations(one, request(2, { value: "infra_2=http://10.0.0.2:2380" }))),
  ).toEqual([
    '"infra_1", "infra_2" cannot be host names below example.com: their address records use their member IDs',
  ]);
});

test.for([
  ["db1.example.com", true],
  ["m.dns0123.zone.test", true],
  ["ns.zone.test", false],
  ["db1.example.org", false],
])("a member at %s gets a warning that the service may deny its name: %s", ([host, isWarned]) => {
  const served = {
    ...rules(),
    zones: ["zone.test", "example.com"],
    reservedNames: new Set(["ns.zone.test"]),
  };
  const warnings = listTokenWarnings(
    served,
    withRegistrations(newCluster(3), request(1, { value: `a=http://${host}:2380` })),
  );
  expect(warnings.join().includes(`own zones, such as ${host}`)).toBe(isWarned);
});
