import { describe, expect, test } from "vitest";
import {
  buildSoa,
  buildZones,
  FORMING_TTL_SECONDS,
  findZone,
  NEGATIVE_TTL_SECONDS,
  toSoaSerial,
  type Zone,
} from "#discovery/dns/zone.ts";
import { UsageError } from "#lib/errors.ts";
import { formatRecordSet } from "./zone-text.ts";

const zones = (options: Partial<Parameters<typeof buildZones>[0]>): readonly Zone[] =>
  buildZones({ zones: [], allowedDomains: [], nameServers: [], nameServerAddresses: [], ...options });
const formatZone = (zone: Zone | undefined): string[] => (zone?.records ?? []).flatMap(formatRecordSet);

describe("a zone", () => {
  test("has a default name server with the configured addresses", () => {
    const [zone] = zones({
      zones: ["Discovery.Internal."],
      nameServerAddresses: ["192.0.2.1", "2001:DB8:0::1"],
    });
    expect(formatZone(zone)).toEqual([
      "discovery.internal. 300 IN NS ns.discovery.internal.",
      "ns.discovery.internal. 300 IN A 192.0.2.1",
      "ns.discovery.internal. 300 IN AAAA 2001:db8::1",
      "discovery.internal. 300 IN MX 0 .",
    ]);
  });

  test("lists the configured name servers, with addresses only for those inside it", () => {
    const [zone] = zones({
      zones: ["d.example"],
      nameServers: ["ns1.d.example", "ns2.example"],
      nameServerAddresses: ["192.0.2.1"],
    });
    expect(formatZone(zone)).toEqual([
      "d.example. 300 IN NS ns1.d.example.",
      "d.example. 300 IN NS ns2.example.",
      "ns1.d.example. 300 IN A 192.0.2.1",
      "d.example. 300 IN MX 0 .",
    ]);
    expect(zone && formatRecordSet(buildSoa(zone, 5))).toEqual([
      "d.example. 2 IN SOA ns1.d.example. hostmaster.d.example. 5 14400 3600 604800 300",
    ]);
  });

  test("holds both tokens and domains if both flags name it", () => {
    expect(zones({ zones: ["a.b"], allowedDomains: ["A.B"] })).toMatchObject([
      { name: "a.b", holdsTokens: true, holdsDomains: true },
    ]);
  });
});

test("a name belongs to the most specific zone that contains it", () => {
  const all = zones({ zones: ["d.example.com"], allowedDomains: ["example.com"] });
  const findZoneName = (name: string): string | undefined => findZone(all, name)?.name;
  expect([
    findZoneName("x.d.example.com"),
    findZoneName("d.example.com"),
    findZoneName("example.com"),
    findZoneName("xd.example.com"),
  ]).toEqual(["d.example.com", "d.example.com", "example.com", "example.com"]);
  expect([findZoneName("com"), findZoneName(""), findZoneName("xexample.com")]).toEqual([
    undefined,
    undefined,
    undefined,
  ]);
});

test("incomplete clusters and negative answers have a TTL of 1 to 5 seconds", () => {
  for (const ttl of [FORMING_TTL_SECONDS, NEGATIVE_TTL_SECONDS]) {
    expect(ttl).toBeGreaterThanOrEqual(1);
    expect(ttl).toBeLessThanOrEqual(5);
  }
});

test("serials keep increasing across the 32-bit wrap-around (RFC 1982)", () => {
  const isNewer = (a: number, b: number): boolean => a !== b && (a - b) >>> 0 < 2 ** 31;
  for (const index of [1, 2 ** 31 - 1, 2 ** 31, 2 ** 32 - 2, 2 ** 32 - 1, 2 ** 32, 2 ** 40]) {
    expect(isNewer(toSoaSerial(index + 1), toSoaSerial(index))).toBe(true);
    expect(toSoaSerial(index)).toBeLessThan(2 ** 32);
  }
});

describe("an invalid zone setting", () => {
  test.each([
    ["--dns-zone", { zones: [""] }],
    ["--dns-zone", { zones: ["a..b"] }],
    ["--dns-zone", { zones: ["zöne"] }],
    ["--dns-zone", { zones: [`${"a.".repeat(96)}b`] }],
    ["--dns-allow-domain", { allowedDomains: ["*.example.com"] }],
    ["--dns-allow-domain", { allowedDomains: [`${"a.".repeat(116)}b`] }],
    ["--dns-name-server", { zones: ["a"], nameServers: ["1.2.3.4:53"] }],
    ["--dns-name-server-address", { nameServerAddresses: ["ns.example"] }],
    ["--dns-name-server-address", { nameServerAddresses: ["10.1"] }],
    ["--dns-name-server-address", { nameServerAddresses: ["fe80::1%eth0"] }],
  ])("is a usage error that names %s: %j", (flag, options) => {
    expect(() => zones(options)).toThrow(UsageError);
    expect(() => zones(options)).toThrow(flag);
  });
});

test.for([
  ["ops@example.com", "ops.example.com"],
  ["first.last+dns@example.com", "first\\.last+dns.example.com"],
  [`${"a".repeat(64)}@example.com`, "hostmaster.d.example"],
  ["ops@-example.com", "hostmaster.d.example"],
] as const)("with the contact %s, the SOA's mailbox is %s", ([contact, rname]) => {
  expect(zones({ zones: ["d.example"], contact })[0]?.soa).toMatchObject({ rname });
});

test("secondaries are told to refresh every minute, in case they miss a NOTIFY", () => {
  const [zone] = zones({ zones: ["d.example"], hasSecondaries: true });
  expect(zone?.soa).toMatchObject({ refresh: 60, retry: 10 });
});

test("a zone does not refuse mail for a name server that has the zone's name", () => {
  const [zone] = zones({
    zones: ["d.example"],
    nameServers: ["d.example"],
    nameServerAddresses: ["192.0.2.1"],
  });
  expect(zone?.records.map(({ type }) => type)).toEqual(["NS", "A"]);
});
