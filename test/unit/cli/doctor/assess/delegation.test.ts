import { expect, test } from "vitest";
import { assessDelegation, type DelegationFacts } from "#cli/doctor/assess/delegation.ts";
import type { NameServer } from "#cli/doctor/assess/zone.ts";
import { listCodes } from "../support.ts";

const SERVER = { name: "ns.d.example.com", address: "192.0.2.53", udp: true, tcp: true };
const zoneAt = (
  name: string,
  parent: string | undefined,
  server: string,
  problem?: NameServer["problem"],
) => ({
  name,
  parent,
  servers: [{ name: server, address: "192.0.2.1", problem, urls: [], addresses: new Map() }],
});
const GOOD: DelegationFacts = {
  zone: { name: "d.example.com", name_servers: [{ name: SERVER.name, addresses: [SERVER.address] }] },
  observed: zoneAt("d.example.com", "example.com", SERVER.name),
  resolverFailure: undefined,
  servers: [SERVER],
};
const MISSING = { observed: zoneAt("example.com", "com", "ns.example.com"), resolverFailure: "no such host" };
const SILENT = { ...SERVER, udp: false, tcp: false };

test.for<[string, Partial<DelegationFacts>, string[]]>([
  ["works", {}, []],
  ["is not delegated", MISSING, ["zone_not_delegated"]],
  [
    "is not delegated and firewalled",
    { ...MISSING, servers: [SILENT] },
    ["zone_not_delegated", "name_server_lame"],
  ],
  [
    "is delegated elsewhere",
    { observed: zoneAt("d.example.com", "example.com", "ns.other") },
    ["delegation_differs"],
  ],
  [
    "has a silent parent",
    { observed: zoneAt("example.com", "com", "ns", "does not answer") },
    ["delegation_unknown"],
  ],
  ["fails only at the resolver", { resolverFailure: "server misbehaving" }, ["resolver_failing"]],
  ["is not served over TCP", { servers: [{ ...SERVER, tcp: false }] }, ["name_server_lame"]],
  ["is not served over UDP", { servers: [{ ...SERVER, udp: false }] }, ["name_server_lame"]],
  ["is silent only over IPv6", { servers: [SERVER, { ...SILENT, address: "2001:db8::53" }] }, []],
  ["has a server without an address", { servers: [{ ...SILENT, address: "" }] }, ["name_server_nameless"]],
  [
    "has its server's address only in the parent zone",
    { zone: { ...GOOD.zone, name_servers: [{ name: SERVER.name, addresses: [] }] } },
    ["name_server_nameless"],
  ],
])("doctor checks a public zone that %s", ([, facts, codes]) => {
  expect(listCodes(assessDelegation({ ...GOOD, ...facts }, true).findings)).toEqual(codes);
});

test("doctor gives the records of a missing delegation, but does not expect one for a private service", () => {
  expect(assessDelegation({ ...GOOD, ...MISSING }, true).findings[0]?.fix).toBe(
    "add to example.com: `d.example.com. IN NS ns.d.example.com.`, `ns.d.example.com. IN A 192.0.2.53`",
  );
  expect(assessDelegation({ ...GOOD, ...MISSING }, false).findings).toEqual([]);
});
