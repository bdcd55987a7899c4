import { describe, expect, test } from "vitest";
import {
  buildInitialCluster,
  formatMemberValue,
  readMemberValue,
} from "#discovery-api/client/registration/initial-cluster.ts";

test("a registration value lists the member's peer URLs in sorted order", () => {
  expect(formatMemberValue("m", ["http://b:1", "http://a:1"])).toBe("m=http://a:1,m=http://b:1");
});

test("the initial cluster keeps the order of registrations and groups URLs by member name", () => {
  const cluster = buildInitialCluster(["b=http://b:1,b=http://c:1", "a=https://[::1]:2380"], "http://d/t");
  expect(cluster.text).toBe("b=http://b:1,b=http://c:1,a=https://[::1]:2380");
  expect(cluster.token).toBe("http://d/t");
  expect([...cluster.members]).toEqual([
    ["b", ["http://b:1", "http://c:1"]],
    ["a", ["https://[::1]:2380"]],
  ]);
});

test("a registration value is split at the first = and its URL is trimmed, as in etcd", () => {
  expect(readMemberValue("a= unix://x=y ")).toEqual([{ name: "a", url: "unix://x=y" }]);
});

describe("registrations that would stop etcd are rejected with etcd's message", () => {
  test.each([
    [
      "duplicate_name",
      ["m=http://a:1", "m=http://b:1"],
      /found duplicate name: "m" is the name of http:\/\/a:1 and/,
    ],
    [
      "duplicate_url",
      ["m=http://a:1", "n=http://a:1"],
      /duplicate url: http:\/\/a:1 is advertised by "m" and by "n"/,
    ],
    ["value_malformed", ["m=http://a:1", ""], /invalid URL: ""/],
    ["value_malformed", ["http://a:1"], /invalid URL/],
    ["value_malformed", ["m=http://a"], /invalid URL: "m=http:\/\/a"/],
    ["value_malformed", ["m=http://a:1/path"], /invalid URL/],
    ["value_malformed", ["m=ftp://a:1"], /invalid URL/],
    ["value_malformed", ["m=http://u@a:1"], /invalid URL/],
  ])("%s: %j", (code, values, message) => {
    expect(() => buildInitialCluster(values, "t")).toThrow(expect.objectContaining({ code }));
    expect(() => buildInitialCluster(values, "t")).toThrow(message);
  });
});
