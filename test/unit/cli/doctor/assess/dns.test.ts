/** States of DNS that `quorate serve` never publishes. */
import { expect, test } from "vitest";
import { assessDns, type DnsFacts, type SrvAnswer } from "#cli/doctor/assess/dns.ts";

const NONE: SrvAnswer = { type: "none" };
const RECORDS: SrvAnswer = {
  type: "records",
  records: [1, 2, 3].map((n) => ({ target: `infra${n}.example.com`, port: 2380 })),
};
const zoneWith = (urls: readonly string[]): DnsFacts["zone"] => ({
  name: "example.com",
  parent: "com",
  servers: [{ name: "ns.example.com", address: "10.0.0.53", problem: undefined, urls, addresses: new Map() }],
});
const getPeerUrls = (scheme: string): string[] =>
  [1, 2, 3].map((n) => `${scheme}://infra${n}.example.com:2380`);
const FACTS: DnsFacts = {
  domain: "example.com",
  suffix: "",
  answers: { http: RECORDS, https: NONE },
  zone: zoneWith(getPeerUrls("http")),
  addresses: new Map([1, 2, 3].map((n) => [`infra${n}.example.com`, [`10.0.0.${n}`]])),
};

const codes = (facts: Partial<DnsFacts>, url = "http://10.0.0.1:2380"): string[] =>
  assessDns({ ...FACTS, ...facts }, { name: "infra1", urls: [url] }).findings.map(({ code }) => code);

test("doctor reports SRV records under both the http and the https name", () => {
  expect(codes({})).toEqual([]);
  expect(
    codes({
      answers: { http: RECORDS, https: RECORDS },
      zone: zoneWith([...getPeerUrls("http"), ...getPeerUrls("https")]),
    }),
  ).toEqual(["srv_mixed"]);
});

test("doctor reports a member whose host name has no address, or only a loopback one", () => {
  const own = (addresses: readonly string[]): string[] =>
    codes({ addresses: new Map([...FACTS.addresses, ["host", addresses]]) }, "http://host:2380");
  expect(own([])).toEqual(["own_host_unknown"]);
  expect(own(["127.0.1.1"])).toEqual(["srv_without_self"]);
  expect(own(["10.0.0.1"])).toEqual([]);
});

test("doctor does not call the resolver stale when the name server lacks a private zone", () => {
  expect(assessDns({ ...FACTS, zone: zoneWith([]) }, undefined).findings).toMatchObject([
    { code: "records_private", severity: "unchecked" },
  ]);
  expect(codes({ answers: { http: NONE, https: NONE } })).toEqual(["resolver_stale"]);
});

test("a resolver that fails is not called stale, and unknown name servers are reported", () => {
  expect(codes({ answers: { http: { type: "failed", reason: "" }, https: NONE } })).toEqual([
    "resolver_failing",
  ]);
  expect(codes({ zone: undefined })).toEqual(["name_servers_unknown"]);
});

test("an SRV target that is an IP address is an error, unless quorate reads the records", () => {
  const http: SrvAnswer = { type: "records", records: [{ target: "10.0.0.1", port: 2380 }] };
  const facts = { ...FACTS, answers: { http, https: NONE }, zone: zoneWith(["http://10.0.0.1:2380"]) };
  expect(assessDns(facts, undefined).findings).toMatchObject([
    { code: "target_is_address", severity: "error" },
  ]);
  expect(assessDns({ ...facts, reader: "quorate" }, undefined).findings).toMatchObject([
    { severity: "warning" },
  ]);
});

test("an SRV target that only resolves as a short name is an error, unless quorate reads the records", () => {
  const http: SrvAnswer = { type: "records", records: [{ target: "infra1", port: 2380 }] };
  const addresses = new Map([["infra1", ["10.0.0.1"]]]);
  const facts = {
    ...FACTS,
    answers: { http, https: NONE },
    zone: zoneWith(["http://infra1:2380"]),
    addresses,
  };
  expect(codes(facts)).toEqual([]);
  const short = { ...facts, shortTargets: ["infra1"] };
  expect(assessDns(short, undefined).findings).toMatchObject([
    { code: "target_without_address", severity: "error" },
  ]);
  expect(assessDns({ ...short, reader: "quorate" }, undefined).findings).toMatchObject([
    { severity: "warning" },
  ]);
});

test("with --name-server, doctor ignores the delegation, and warns that etcd itself will not ask that server", () => {
  const direct = { nameServer: "127.0.0.1:8053", zone: undefined };
  expect(codes(direct)).toEqual([]);
  expect(codes({ ...direct, reader: "etcd" })).toEqual(["name_server_unused"]);
  expect(
    assessDns({ ...FACTS, ...direct, answers: { http: NONE, https: NONE } }, undefined).findings,
  ).toMatchObject([{ code: "srv_missing", fix: expect.stringContaining("--name-server 127.0.0.1:8053") }]);
});

test.for([
  ["10.0.0.2", ["rebinding_protection"]],
  ["fd00::2", ["rebinding_protection"]],
  ["44.128.0.2", ["resolver_stale", "target_without_address"]],
] as const)(
  "if only the name server knows a target's address %s, doctor reports %j",
  ([address, expected]) => {
    const host = "infra2.example.com";
    const server = {
      name: "ns.example.com",
      address: "10.0.0.53",
      problem: undefined,
      urls: getPeerUrls("http"),
    };
    const servers = [{ ...server, addresses: new Map([[host, [address]]]) }];
    const zone = { name: "example.com", parent: "com", servers };
    expect(codes({ zone, addresses: new Map([...FACTS.addresses, [host, []]]) })).toEqual(expected);
  },
);

test("doctor also names the exception from rebinding protection if it cannot ask a name server", () => {
  const addresses = new Map([...FACTS.addresses, ["infra2.example.com", []]]);
  expect(assessDns({ ...FACTS, zone: undefined, addresses }, undefined).findings).toMatchObject([
    { code: "name_servers_unknown" },
    { code: "target_without_address", fix: expect.stringContaining("`rebind-domain-ok=/example.com/`") },
  ]);
});

test.for([
  ["etcd", "error"],
  [undefined, "error"],
  ["quorate", "warning"],
] as const)(
  "for the reader %s, an incomplete token is the one %s, and the zone is not blamed",
  ([reader, severity]) => {
    const domain = `dns${"0".repeat(32)}.discovery.example.com`;
    const texts = ["size=3", "registered=1", "sealed=false", "expires=true"];
    const facts = {
      ...FACTS,
      domain,
      reader,
      texts,
      answers: { http: NONE, https: NONE },
      zone: zoneWith([]),
    };
    expect(assessDns(facts, undefined).findings).toMatchObject([
      { code: "token_incomplete", severity, what: expect.stringContaining("1 of 3 registered") },
    ]);
  },
);
