/** Token states that are hard to produce with real processes. */
import { expect, test } from "vitest";
import { assessToken, type TokenFacts } from "#cli/doctor/assess/token.ts";

const codes = (size: string, ...values: readonly string[]): string[] => {
  const facts: TokenFacts = { type: "found", size, values };
  return assessToken("http://d/t", facts, undefined).findings.map(({ code }) => code);
};

test.each<[why: string, size: string, values: readonly string[], codes: readonly string[]]>([
  [
    "all members on loopback",
    "3",
    ["a=http://127.0.0.1:1", "b=http://127.0.0.1:2", "c=http://localhost:3"],
    [],
  ],
  [
    "one of several members on loopback",
    "3",
    ["a=http://10.0.0.1:1", "b=http://127.0.0.1:2", "c=http://10.0.0.3:1"],
    ["address_unreachable"],
  ],
  [
    "a host name that begins like a loopback address",
    "3",
    ["a=http://127.example.com:1", "b=http://h:1", "c=http://h:2"],
    [],
  ],
  ["a single member on 0.0.0.0", "1", ["a=http://0.0.0.0:1"], []],
  [
    "one of several members on 0.0.0.0",
    "3",
    ["a=http://0.0.0.0:1", "b=http://10.0.0.2:1", "c=http://10.0.0.3:1"],
    ["address_unreachable"],
  ],
  [
    "etcd's default URL and missing members",
    "3",
    ["a=http://localhost:2380"],
    ["address_unreachable", "token_incomplete"],
  ],
  ["one URL for two members", "3", ["a=http://h:1", "b=http://h:1", "c=http://h:2"], ["duplicate_url"]],
  ["a value without a URL", "1", ["a"], ["token_value"]],
  ["an invalid size", "-1", ["a=http://h:1"], ["token_size"]],
  ["an even size", "2", ["a=http://h:1", "b=http://h:2"], ["even_size"]],
  ["more registrations than its size", "1", ["a=http://h:1", "a=http://h:1"], []],
])("doctor checks a token with %s", (_why, size, values, expected) => {
  expect(codes(size, ...values)).toEqual(expected);
});

test("a member that would register etcd's default URL is warned before it does", () => {
  const self = { name: "a", urls: ["http://localhost:2380"], mayReturn: false };
  expect(assessToken("", { type: "found", size: "3", values: [] }, self).findings[0]?.code).toBe(
    "address_unreachable",
  );
});

test("doctor names the proxies, and accepts a node that will become one", () => {
  const facts: TokenFacts = { type: "found", size: "1", values: ["a=http://h:1", "b=http://h:2"] };
  const self = { name: "c", urls: ["http://h:3"], mayReturn: false };
  expect(assessToken("", facts, self, { fallsBackToProxy: true })).toMatchObject({
    seen: "1 of 1 member registered: a; 1 proxy: b; the cluster is full, so c becomes a proxy",
    findings: [],
  });
  expect(assessToken("", facts, self).findings).toMatchObject([{ code: "token_full" }]);
});

test.each([
  ["complete", "2", "`etcdctl member update ID --peer-urls=URL`"],
  ["incomplete", "3", "`quorate docs reference/tokens remove-a-registration`"],
])("a wrong address in a token that is %s is corrected without a new token", (_state, size, step) => {
  const values = ["a=http://0.0.0.0:1", "b=http://10.0.0.2:1"];
  const [finding] = assessToken("", { type: "found", size, values }, undefined).findings;
  expect(finding?.fix).toContain(step);
  expect(finding?.fix).not.toContain("new token");
});

test("a member with data and an incomplete token is never told to give up its data", () => {
  const self = { name: "a", urls: ["http://h:1"], mayReturn: true };
  const { findings } = assessToken("", { type: "found", size: "3", values: [] }, self, {
    usedDataDirs: ["/d"],
  });
  expect(findings.map(({ code }) => code)).toEqual(["data_dir_old", "token_incomplete"]);
  for (const { fix } of findings) {
    expect(fix).toContain("`quorate docs bootstrap/members replace-a-failed-member`");
    expect(fix).not.toContain("`mv ");
  }
});
