import { expect, test } from "vitest";
import { assessClientRecords, type ClientRecord } from "#cli/doctor/assess/client-records.ts";

const PLAIN: readonly ClientRecord[] = [{ scheme: "http", port: 2379 }];

const assess = (records: readonly ClientRecord[], ...members: readonly string[][]) => [
  ...assessClientRecords(
    records,
    members.map((clientUrls) => ({ clientUrls })),
  ),
];

test("a plain URL on loopback does not make plain client records right", () => {
  const [finding] = assess(PLAIN, ["http://127.0.0.1:2379", "https://10.0.1.10:2379"]);
  expect(finding?.what).toContain("advertise https://10.0.1.10:2379, so");
  expect(finding?.what).toContain("password unencrypted");
  expect(finding?.fix).toContain("--client-scheme https --client-port 2379");
});

test("only the members with another port are named", () => {
  const [finding] = assess(PLAIN, ["http://10.0.1.10:2379"], ["http://10.0.1.11:4001"]);
  expect(finding?.what).toMatch(/advertise http:\/\/10.0.1.11:4001, so clients that use the records fail$/);
});

test.for([
  { when: "one of a member's URLs matches", records: PLAIN, urls: ["https://a:2378", "http://a:2379"] },
  { when: "a member has not started", records: PLAIN, urls: [] },
  { when: "a member only has a Unix socket", records: PLAIN, urls: ["unix://a:1"] },
  { when: "there are no client records", records: [], urls: ["https://a:2379"] },
  { when: "any port will do", records: [{ scheme: "http" }], urls: ["http://a:4001"] },
])("the client records are fine if $when", ({ records, urls }) => {
  expect(assess(records, urls)).toEqual([]);
});
