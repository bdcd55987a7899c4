/** States of DNS that `quorate serve` never publishes. */
import { expect, test } from "vitest";
import { type DnsFacts, judgeDns, type SrvAnswer } from "../../../src/tools/doctor/judge-dns.ts";

const NONE: SrvAnswer = { type: "none" };
const RECORDS: SrvAnswer = {
  type: "records",
  records: [1, 2, 3].map((n) => ({ target: `infra${n}.example.com`, port: 2380 })),
};
const FACTS: DnsFacts = {
  domain: "example.com",
  suffix: "",
  answers: { http: RECORDS, https: NONE },
  nameServers: [],
  addresses: new Map([1, 2, 3].map((n) => [`infra${n}.example.com`, [`10.0.0.${n}`]])),
};

const codes = (facts: Partial<DnsFacts>, url = "http://10.0.0.1:2380"): string[] =>
  judgeDns({ ...FACTS, ...facts }, { name: "infra1", urls: [url] }).findings.map(({ code }) => code);

test("both names have records", () => {
  expect(codes({})).toEqual([]);
  expect(codes({ answers: { http: RECORDS, https: RECORDS } })).toEqual(["srv_mixed"]);
});

test("a member whose own name has no address, or a loopback one by /etc/hosts", () => {
  const own = (addresses: readonly string[]): string[] =>
    codes({ addresses: new Map([...FACTS.addresses, ["host", addresses]]) }, "http://host:2380");
  expect(own([])).toEqual(["own_host_unknown"]);
  expect(own(["127.0.1.1"])).toEqual(["srv_without_self"]);
  expect(own(["10.0.0.1"])).toEqual([]);
});

test("a name server that knows nothing of a private zone does not make the resolver wrong", () => {
  const server = (answer: SrvAnswer): Partial<DnsFacts> => ({
    nameServers: [{ name: "ns.example.com", address: "10.0.0.53", answers: { http: answer, https: NONE } }],
  });
  expect(codes(server(NONE))).toEqual([]);
  expect(codes(server(RECORDS))).toEqual([]);
  expect(codes({ ...server(RECORDS), answers: { http: NONE, https: NONE } })).toEqual(["resolver_stale"]);
});
