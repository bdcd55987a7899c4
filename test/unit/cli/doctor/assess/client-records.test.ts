import { expect, test } from "vitest";
import {
  assessClientRecords,
  type RecordedMember,
  type RecordFacts,
} from "#cli/doctor/assess/client-records.ts";

const OWN = 0xan;

const record = (url: string, more: Partial<RecordFacts> = {}): RecordFacts => ({
  url,
  hosts: [new URL(url).hostname],
  isLocked: false,
  isRefused: false,
  peerUrls: [],
  ...more,
});
const member = (host: string, clientUrls: readonly string[], isUp = true): RecordedMember => ({
  hosts: [host],
  clientUrls,
  isUp,
  elsewhere: [],
});
const assess = (records: readonly RecordFacts[], ...members: readonly RecordedMember[]) => [
  ...assessClientRecords(records, OWN, { clusterId: OWN, members }),
];
const PLAIN = record("http://a:2379");

test("a plain URL on loopback does not make plain client records right", () => {
  const [finding] = assess([PLAIN], member("a", ["http://127.0.0.1:2379", "https://a:2379"]));
  expect(finding?.what).toContain("advertise https://a:2379, so");
  expect(finding?.what).toContain("password unencrypted");
  expect(finding?.fix).toContain("--client-scheme https --client-port 2379");
});

test("a wrong port is an error, which only names the members with another port", () => {
  const members = [member("a", ["http://a:2379"]), member("b", ["http://b:4001"])];
  const [finding] = assess([PLAIN, record("http://b:2379")], ...members);
  expect(finding).toMatchObject({ code: "client_srv_differs", severity: "error" });
  expect(finding?.what).toMatch(/advertise http:\/\/b:4001, so clients that use the records fail$/);
});

test("a port that doctor has no certificate for is not called wrong", () => {
  const locked = record("https://a:443", { isLocked: true });
  expect(assess([locked], member("a", ["https://a:2379"]))).toMatchObject([{ severity: "unchecked" }]);
});

test.for([
  { when: "one of a member's URLs matches", members: [member("a", ["https://a:2378", "http://a:2379"])] },
  { when: "a member has not started", members: [member("a", []), member("a", ["http://a:4001"])] },
  { when: "a member only has a Unix socket", members: [member("a", ["unix://a:1"])] },
  { when: "a member behind NAT is down", members: [member("a", ["http://inner:4001"], false)] },
  { when: "no member is on that host", members: [member("b", ["http://b:4001"])] },
])("a record that does not answer has no wrong port if $when", ({ members }) => {
  expect(assess([PLAIN], ...members)).toEqual([]);
});

test("a port that no member advertises is right if the cluster answers there", () => {
  const translated = record("http://a:2379", { clusterId: OWN });
  expect(assess([translated], member("a", ["http://inner:4001"]))).toEqual([]);
});

test("a record that leads to another cluster is an error, whichever port has named that cluster", () => {
  const stray = record("http://a:2379", { clusterId: 0xbn });
  const stranger = { clusterId: 0xbn, members: [member("a", ["https://a:2379"])] };
  for (const findings of [assess([stray]), [...assessClientRecords([PLAIN], OWN, stranger)]])
    expect(findings).toMatchObject([
      {
        severity: "error",
        what: expect.stringMatching(/of cluster a .*a:2379 belongs to cluster b$/) as string,
      },
    ]);
});

const REFUSED = record("http://a:2379", { isRefused: true });
const servingAt = (facts: RecordFacts): RecordedMember => ({
  ...member("a", [facts.url]),
  elsewhere: [facts],
});

test.for([
  { when: "serves on another network", found: record("http://b:2379", { clusterId: OWN }) },
  { when: "serves another port there", found: record("http://b:4001", { clusterId: OWN }) },
  { when: "wants a certificate there", found: record("https://b:2379", { isLocked: true }) },
])("a record that does not answer is an error if its member $when", ({ found }) => {
  const [finding, ...rest] = assess([PLAIN], servingAt(found));
  expect([finding?.code, finding?.severity, rest]).toEqual(["client_srv_unserved", "error", []]);
  expect(finding?.fix).toContain("`quorate token set URL --client-host advertised`");
});

test("a member on localhost is only an error if its record is refused, because it may listen on every address", () => {
  const local = member("a", ["http://localhost:2379"]);
  expect(assess([REFUSED], local)).toMatchObject([{ code: "client_srv_unserved", severity: "error" }]);
  expect(assess([PLAIN], local)).toEqual([]);
  expect(assess([REFUSED], { ...local, isUp: false })).toEqual([]);
});

test.for([
  { when: "nothing answers at the other host", members: [servingAt(record("http://b:2379"))] },
  {
    when: "another cluster answers there",
    members: [servingAt(record("http://b:2379", { clusterId: 0xbn }))],
  },
  {
    when: "it stands for a neighbour that is down",
    members: [servingAt(record("http://b:4001", { clusterId: OWN })), member("a", ["http://a:2379"], false)],
  },
])("a refused record does not blame the host if $when", ({ members }) => {
  expect(assess([REFUSED], ...members)).toEqual([]);
});
