import { describe, expect, test } from "vitest";
import { RetryingResolver } from "#net/client/retrying-resolver.ts";
import {
  checkAdvertised,
  checkUnique,
  getOwnPeerUrls,
  parseStaticCluster,
} from "#node/bootstrap/cluster-checks.ts";
import { createRecordingLogger, fakeResolver } from "./support.ts";

const cluster = (text: string) => parseStaticCluster(text, "t");

test("--initial-cluster is sorted by name and URL, as in etcd", () => {
  const found = cluster("b=http://h:2,a=http://h:3,b=http://h:1");
  expect(found).toMatchObject({ text: "a=http://h:3,b=http://h:1,b=http://h:2", token: "t" });
  expect(found.members.get("b")).toEqual(["http://h:1", "http://h:2"]);
});

test.each(["a", "a=foo", "a=http://h", "a=http://h:1/x"])(
  "--initial-cluster=%s is rejected with an error that names the flag",
  (text) => {
    expect(() => cluster(text)).toThrow(
      /^error setting up initial cluster: .*--initial-cluster must be NAME=URL/,
    );
  },
);

test("--initial-cluster must contain the member's own name", () => {
  expect(getOwnPeerUrls(cluster("a=http://h:1"), "a")).toEqual(["http://h:1"]);
  expect(() => getOwnPeerUrls(cluster("a=http://h:1"), "b")).toThrow(
    `couldn't find local name "b" in the initial cluster configuration; --name must be one of the names in --initial-cluster, which has a`,
  );
  expect(() => getOwnPeerUrls(cluster(""), "b")).toThrow("which has none");
});

test("--initial-cluster must not contain a URL twice", () => {
  expect(() => checkUnique(cluster("a=http://h:1,b=http://h:1"))).toThrow(
    "initial cluster a=http://h:1,b=http://h:1 has duplicate url: http://h:1 of a and of b",
  );
  expect(() => checkUnique(cluster("a=http://h:1,b=http://h:2"))).not.toThrow();
});

describe("the check of advertised peer URLs against --initial-cluster", () => {
  const check = (text: string, advertised: string[]) => {
    const names = fakeResolver({}, { h: ["192.0.2.1"], alias: ["192.0.2.1"] });
    const resolver = new RetryingResolver(
      names,
      createRecordingLogger().logger,
      new AbortController().signal,
      0,
    );
    return checkAdvertised(cluster(text), "a", advertised, resolver);
  };

  test("accepts URLs that are equal or resolve to the same address", async () => {
    await expect(check("a=http://h:1,b=http://x:1", ["http://h:1"])).resolves.toBeUndefined();
    await expect(check("a=http://alias:1", ["http://h:1"])).resolves.toBeUndefined();
  });

  test.each([
    [
      "a=http://h:1",
      ["http://h:2"],
      '--initial-cluster has a=http://h:1 but missing from --initial-advertise-peer-urls=http://h:2 (resolved urls: "http://192.0.2.1:2" != "http://192.0.2.1:1")',
    ],
    [
      "a=http://h:1",
      ["http://h:1", "http://h:2"],
      "--initial-advertise-peer-urls has http://h:2 but missing from --initial-cluster=a=http://h:1,a=http://h:2",
    ],
    [
      "a=http://nowhere:1",
      ["http://h:1"],
      "--initial-cluster has a=http://nowhere:1 but missing from --initial-advertise-peer-urls=http://h:1 (failed to resolve",
    ],
  ])("rejects %s when the member advertises %j", async (text, advertised, message) => {
    await expect(check(text, advertised)).rejects.toThrow(message);
  });
});
