import { expect, test } from "vitest";
import { parseProgramVersion } from "#agent/member/process/try-etcd.ts";
import { checkFounderVersions, checkStoredVersion, checkVersion } from "#etcd-core/cluster/check-version.ts";
import { getErrorMessage } from "#lib/errors.ts";

const NODE = { own: "3.5.16", newest: "3.7.1", isNode: true };

function describeResult(check: () => void): string {
  try {
    check();
    return "passes";
  } catch (error) {
    return getErrorMessage(error);
  }
}

test.for([
  ["3.5.16", "3.5.0", "3.5.2 3.5.30", "passes"],
  ["3.6.1", "3.5.0", "3.5.26 3.6.1", "passes"],
  ["3.6.1", "3.5.0", "3.5.30 3.5.16", "update every member to 3.5.26 or later first"],
  ["3.7.1", "3.5.0", "3.5.16 3.6.1", "too new for the cluster, which runs version 3.5"],
  ["3.4.23", "3.5.0", "3.5.16", "too old for the cluster, which runs version 3.5"],
  ["3.4.23", "3.4.0", "3.4.23 3.5.16", "passes"],
  ["3.5.16", "3.0.0", "3.5.16", "passes"],
  ["3.5.16", "not_decided", "3.5.16", "passes"],
  ["3.5.16", "3.5.0", "3.6.1 3.6.1", "too old for the cluster, which runs version 3.6"],
  ["3.5.16", "3.5.0", "", "no member reports its version"],
] as const)(
  "etcd %s in a cluster of version %s with the members %s: %s",
  ([own, cluster, servers, result]) => {
    const voters = servers.split(" ").map((server) => ({ server, cluster }));
    expect(describeResult(() => checkVersion({ own }, { voters, isDowngrading: false }))).toContain(result);
  },
);

test.for(["3.4.0", "3.5.0", "3.7.0"])(
  "a node, or a program without a version, may join a cluster of %s",
  (cluster) => {
    const versions = { voters: [{ server: cluster, cluster }], isDowngrading: false };
    for (const program of [NODE, undefined])
      expect(describeResult(() => checkVersion(program, versions))).toBe("passes");
  },
);

const FORMAT = { clusterVersion: "3.5.0", hasV2Entries: true, hasStaleLearners: false };

test.for([
  [{ own: "3.5.2" }, {}, "passes"],
  [{ own: "3.6.1" }, {}, "passes"],
  [{ own: "3.4.23" }, {}, "too old for its data, which has cluster version 3.5; install etcd 3.5"],
  [{ own: "3.4.37", newest: "3.5.16" }, {}, "passes"],
  [{ own: "3.7.1" }, {}, "too new for its data, which has cluster version 3.5; install etcd 3.5 or 3.6"],
  [{ own: "3.7.1" }, { hasV2Entries: false }, "passes"],
  [{ own: "3.7.1", isNode: true }, {}, "passes"],
  [{ own: "3.6.1" }, { clusterVersion: "3.4.0", hasV2Entries: false }, "too new"],
  [{ own: "3.6.1" }, { clusterVersion: "3.0.0" }, "passes"],
  [{ own: "3.4.23" }, { clusterVersion: undefined }, "passes"],
  [undefined, {}, "passes"],
] as const)("the program %j on data of etcd 3.5 with %j: %s", ([program, format, result]) => {
  expect(describeResult(() => checkStoredVersion(program, { ...FORMAT, ...format }))).toContain(result);
});

test("promotions that the database lacks are only a warning, and only for etcd 3.6", () => {
  const format = { ...FORMAT, hasStaleLearners: true };
  expect(checkStoredVersion({ own: "3.6.1" }, format)?.advice).toContain("3.5.26");
  expect(checkStoredVersion({ own: "3.5.16" }, format)).toBeUndefined();
});

test("a newcomer waits during a downgrade", () => {
  const voters = [{ server: "3.6.1", cluster: "3.5.0" }];
  expect(() => checkVersion({ own: "3.5.16" }, { voters, isDowngrading: true })).toThrow("being downgraded");
});

test.for([
  ["3.6.1", "3.5.16", false, "passes"],
  ["3.7.1", "3.5.16", false, "founder a has 3.5.16"],
  ["3.5.16", "3.7.1", false, "founder a has 3.7.1"],
  ["3.7.1", "3.5.16", true, "founder a has 3.5.16"],
  ["3.5.16", "3.7.1", true, "passes"],
] as const)(
  "a founder with %s beside one with %s (registered: %s): %s",
  ([own, other, isRegistered, result]) => {
    const others = [{ name: "a", version: { own: other } }];
    expect(describeResult(() => checkFounderVersions({ own }, others, isRegistered))).toContain(result);
  },
);

test.for([
  ["etcd Version: 3.5.16\nquorate Version: 0.3.0", {}, NODE],
  [
    "etcd Version: 3.5.16\nquorate Version: 0.3.0",
    { "cluster-version": "3.4" },
    { own: "3.4.23", isNode: true },
  ],
  [
    "etcd Version: 3.4.45",
    { "next-cluster-version-compatible": "true" },
    { own: "3.4.45", newest: "3.5.16" },
  ],
  ['{"etcd-version":"3.7.0-rc.1","git-sha":""}', {}, { own: "3.7.0-rc.1" }],
  ["unknown flag", {}, undefined],
] as const)("the version is read from %j with the settings %j", ([output, settings, version]) => {
  const readSetting = (name: string): string => new Map(Object.entries(settings)).get(name) ?? "";
  expect(parseProgramVersion(output, { readSetting })).toEqual(version);
});

test("etcd 3.7 may join nodes at version 3.5, unless an etcd is among them", () => {
  const node = { server: "3.5.16", cluster: "3.5.0", isNode: true };
  const join = (isNode: boolean) => () =>
    checkVersion({ own: "3.7.1" }, { voters: [node, { ...node, isNode }], isDowngrading: false });
  expect(join(true)).not.toThrow();
  expect(join(false)).toThrow("too new");
});
