/** Tests the size of each part of a token, and the token's protection from eviction and from a purge. */
import { expect, test } from "vitest";
import { evaluatePurge, parseNetworks } from "#discovery/rules/admin/purge.ts";
import type {
  OpenCluster,
  SignedCluster,
  Token,
  TokenCluster,
  TokenRecord,
} from "#discovery/rules/cluster.ts";
import { computeFootprint, estimateStoredBytes } from "#discovery/rules/footprint.ts";
import { toDeletionTombstone } from "#discovery/rules/token-state.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import {
  buildLongValue,
  getNodeId,
  listMembers,
  NOW,
  newCluster,
  newDnsCluster,
  request,
  rules,
  withRegistrations,
} from "../support/make.ts";
import { announcement } from "../support/signed-messages.ts";

const MINUTE_MS = 60_000;
const CREATOR = "192.0.2.1";
const OTHER_CLIENT = "198.51.100.1";
const create = (size: number) => newCluster(size, { caller: { from: CREATOR } });
const envelope = (length: number) => ({ key: "", signature: "", message: "x".repeat(length) });
const withSigned = (cluster: OpenCluster, signed: Partial<SignedCluster["signed"]> = {}): SignedCluster => ({
  ...cluster,
  kind: "signed",
  signed: { registrations: [], ...signed },
});

const ONE = create(1);
const JOINED = withRegistrations(ONE, request(1));
const REMOVAL = { id: getNodeId(1), createdIndex: 3, removedIndex: 4 };
const refusal = (reason: string) => ({ time: NOW, name: "", address: OTHER_CLIENT, reason });

const SIGNED = withSigned(ONE);
const ANNOUNCEMENT = new TokenKey().sign(announcement(NOW, 1, "no-quorum"));

test.for<[string, boolean, TokenCluster, TokenCluster]>([
  ["an ordinary founder", false, ONE, JOINED],
  ["a proxy", true, ONE, withRegistrations(JOINED, request(2))],
  ["a very long founder", true, ONE, withRegistrations(ONE, request(1, { value: buildLongValue(1) }))],
  ["a deleted member", false, ONE, { ...JOINED, removed: [REMOVAL] }],
  ["many deleted members", true, ONE, { ...ONE, removed: Array.from({ length: 20 }, () => REMOVAL) }],
  ["a refusal", true, ONE, { ...ONE, refusals: [refusal("")] }],
  [
    "ordinary signed messages",
    false,
    SIGNED,
    withSigned(JOINED, {
      descriptor: envelope(500),
      registrations: [envelope(500)],
      report: envelope(1200),
      announcements: Array.from({ length: 6 }, () => ANNOUNCEMENT),
    }),
  ],
  ["a very long report", true, SIGNED, withSigned(ONE, { report: envelope(20_000) })],
])("%s leaves the base bytes alone, and adds extra bytes: %s", ([, isExtra, empty, cluster]) => {
  const { network, baseBytes, extraBytes } = computeFootprint(cluster);
  expect([network, baseBytes, extraBytes > 0]).toEqual([
    "192.0.2.0/24",
    computeFootprint(empty).baseBytes,
    isExtra,
  ]);
  expect(baseBytes + extraBytes).toBeGreaterThanOrEqual(estimateStoredBytes(cluster));
});

const TEXT = "x".repeat(1000);

test.for<[string, TokenRecord, number]>([
  ["label", { ...ONE, settings: { label: TEXT } }, 1],
  ["key name", { ...ONE, createdBy: TEXT }, 1],
  ["SRV name", { ...ONE, settings: { srvName: TEXT } }, 1],
  ["domain, which also has an index", { ...ONE, settings: { domain: TEXT } }, 2],
  ["custom name, which is also in keys", { ...ONE, isCustom: true, token: TEXT as Token }, 4],
  ["custom name that JSON escapes", { ...ONE, isCustom: true, token: `a${"\0".repeat(1000)}a` as Token }, 24],
  ["tombstone's name", toDeletionTombstone(rules(), { ...ONE, token: TEXT as Token }, NOW), 4],
  ["descriptor", withSigned(ONE, { descriptor: envelope(1000) }), 1],
  ["refusal in three-byte characters", { ...ONE, refusals: [refusal("€".repeat(1000))] }, 3],
])("the estimate grows with a long %s", ([, state, bytesPerCharacter]) => {
  expect(Math.floor(estimateStoredBytes(state) / 1000)).toBe(bytesPerCharacter);
});

const UNUSED: OpenCluster = { ...create(3), expiresAt: Number.MAX_SAFE_INTEGER };
const FOUNDED: OpenCluster = { ...JOINED, expiresAt: Number.MAX_SAFE_INTEGER };
const REPORTED = withSigned(UNUSED, { report: envelope(1), reportedAt: NOW });
const ANNOUNCED = withSigned(UNUSED, { report: envelope(1), reportedAt: 0, announcements: [ANNOUNCEMENT] });
const SIGNED_DELETION = toDeletionTombstone(rules(), { ...SIGNED, token: "a".repeat(48) as Token }, NOW);

test.for<[string, number, "both" | "a purge" | "neither", TokenRecord]>([
  ["an unused token", 14, "a purge", UNUSED],
  ["an unused token", 15, "neither", UNUSED],
  ["a bootstrap", 1439, "a purge", withRegistrations(UNUSED, request(1))],
  ["a bootstrap", 1440, "neither", withRegistrations(UNUSED, request(1))],
  ["a complete token", 0, "a purge", FOUNDED],
  ["a complete token", 1, "neither", FOUNDED],
  ["a new signed token", 89, "both", withSigned(UNUSED)],
  ["a token with a report", 89, "both", REPORTED],
  ["a token with a report", 90, "neither", REPORTED],
  ["a token with an announcement", 89, "both", ANNOUNCED],
  ["a token with a domain", 9999, "both", newCluster(1, { settings: { domain: "example.com" } })],
  ["a signed token with a domain", 9999, "both", { ...REPORTED, settings: { domain: "example.com" } }],
  ["a DNS token", 9999, "both", newDnsCluster(listMembers(1))],
  ["a permanent token", 9999, "both", { ...FOUNDED, settings: { domain: "example.com" } }],
  ["an open token's tombstone", 0, "neither", toDeletionTombstone(rules(), UNUSED, NOW)],
  ["a signed token's tombstone", 19, "both", SIGNED_DELETION],
  ["a signed token's tombstone", 21, "neither", SIGNED_DELETION],
])("of eviction and a purge, %s is protected after %i minutes from %s", ([, minutes, expected, state]) => {
  const now = NOW + minutes * MINUTE_MS;
  const purge = evaluatePurge(state, { olderThanMs: 0, includesProtected: false }, now);
  expect([now < computeFootprint(state).protectedUntil, purge]).toEqual([
    expected === "both",
    expected === "neither" ? "deleted" : "kept",
  ]);
});

test("only strangers' signed and permanent tokens count towards their half", () => {
  const permanent = { ...FOUNDED, settings: { domain: "example.com" } };
  const states = [
    permanent,
    REPORTED,
    FOUNDED,
    { ...permanent, createdBy: "ops" },
    { ...permanent, createdFrom: undefined },
  ];
  expect(
    states.map(computeFootprint).map((it) => [it.network, it.protectedBytes > 0, it.permanentTokens]),
  ).toEqual([
    ["192.0.2.0/24", true, 1],
    ["192.0.2.0/24", true, 0],
    ["192.0.2.0/24", false, 0],
    ["key ops", false, 0],
    ["", false, 0],
  ]);
});

test("a purge takes whole networks, and names the network of an address", () => {
  expect(parseNetworks("10.0.1.0/24, 2001:DB8:0::/48")).toEqual(["10.0.1.0/24", "2001:db8::/48"]);
  for (const given of ["10.0.1.7", "10.0.1.0/16"]) expect(() => parseNetworks(given)).toThrow("10.0.1.0/24");
  expect(parseNetworks("10.1.0.0/16,2001:DB8::/32")).toEqual(["10.1.0.0/16", "2001:db8::/32"]);
  for (const given of ["10.0.1.0/32", "2001:db8::/64", "0.0.0.0/0"])
    expect(() => parseNetworks(given)).toThrow("such as");
  expect(() => parseNetworks("")).toThrow("such as");
});
