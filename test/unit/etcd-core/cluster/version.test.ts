import { describe, expect, test } from "vitest";
import {
  compareMinors,
  decideVersion,
  formatVersion,
  isBelowCluster,
  parseVersion,
  type Version,
} from "#etcd-core/cluster/version.ts";

function version(text: string): Version {
  const parsed = parseVersion(text);
  if (parsed === undefined) throw new Error(`${text} is no version`);
  return parsed;
}

describe("a version", () => {
  test.each(["3.5.16", "0.0.0", "3.6.0-rc.0", "3.5.0+git", "3.5.0-alpha.1+build.7"])(
    "%s is parsed and formatted unchanged",
    (text) => {
      expect(formatVersion(version(text))).toBe(text);
    },
  );

  test.each([
    "",
    "3",
    "3.5",
    "3.5.x",
    "v3.5.0",
    "3.5.0.1",
    "not_decided",
    "3.5.0-rc 1",
    "3.5.0+a/b",
    "-1.0.0",
    "3.5.99999999999999999999",
  ])("%j is invalid", (text) => {
    expect(parseVersion(text)).toBeUndefined();
  });

  const order = "1.0.9 1.1.0-rc.1 1.2.0 1.10.0 2.0.0";
  test("is ordered by its major and minor numbers alone", () => {
    const versions = order.split(" ").map(version);
    for (const [at, a] of versions.entries()) {
      for (const [other, b] of versions.entries()) {
        expect(Math.sign(compareMinors(a, b))).toBe(Math.sign(at - other));
      }
    }
    expect(compareMinors(version("1.0.0+a"), version("1.0.3-rc.1+b"))).toBe(0);
  });
});

describe("the cluster version", () => {
  test.each<[string, string | undefined, (string | undefined)[], string | undefined]>([
    ["starts at the oldest member's minor version", undefined, ["3.5.16", "3.4.23", "3.5.0"], "3.4.0"],
    ["starts at 3.0.0 if a member's version is unknown", undefined, ["3.5.16", undefined], "3.0.0"],
    ["starts at 3.0.0 if a member's version is invalid", undefined, ["3.5.16", "newest"], "3.0.0"],
    ["rises when all members are newer", "3.4.0", ["3.5.16", "3.5.1"], "3.5.0"],
    ["rises from the initial 3.0.0", "3.0.0", ["3.5.16", "3.4.23"], "3.4.0"],
    ["stays while a member's version is unknown", "3.0.0", ["3.5.16", undefined], undefined],
    ["stays if it already matches the members", "3.5.0", ["3.5.16", "3.5.1"], undefined],
    ["falls by one minor version in a downgrade", "3.5.0", ["3.5.16", "3.4.23"], "3.4.0"],
    ["does not fall by two minor versions", "3.5.0", ["3.5.16", "3.3.27"], undefined],
    ["does not change its major version", "3.5.0", ["4.6.0", "4.6.0"], undefined],
    ["rises to a pre-release's minor version", "3.4.0", ["3.6.0-rc.1"], "3.6.0"],
  ])("%s", (_, current, servers, expected) => {
    expect(decideVersion(current, servers)).toBe(expected);
  });
});

test("isBelowCluster detects a member that is older than the cluster version", () => {
  expect(isBelowCluster("3.4.23", "3.5.0")).toBe(true);
  expect(isBelowCluster("3.5.16", "3.5.0")).toBe(false);
  expect(isBelowCluster("3.5.16", "3.4.0")).toBe(false);
  expect(isBelowCluster("3.5.16", "3.6.0")).toBe(true);
});
