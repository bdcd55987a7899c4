/** Which tokens are evicted, and how much it takes to fill a registry with tokens that cannot be evicted. */
import { expect, test } from "vitest";
import type { SignedMessages, Token, TokenCluster, Tombstone } from "#discovery/rules/cluster.ts";
import { toDeletionTombstone } from "#discovery/rules/cluster-rules.ts";
import {
  classifyForEviction,
  type EvictionCandidate,
  type EvictionClass,
  EvictionPlan,
} from "#discovery/rules/storage/eviction.ts";
import { parseNetworks } from "#discovery/rules/storage/purge.ts";
import {
  ADDRESS_BYTES_MIN,
  fitsShare,
  getOrdinaryBytes,
  getPinnedShare,
  getShare,
  getShortage,
  KEYED_FRACTION,
} from "#discovery/rules/storage/storage-shares.ts";
import { forEachCharge } from "#discovery/rules/storage/stored-size.ts";
import { identifyClient } from "#lib/limits/client.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import {
  NOW,
  newCluster,
  newCompleteCluster,
  request,
  rules,
  withRegistrations,
} from "#test/discovery/support/make.ts";

const MINUTE_MS = 60_000;
const KIB = 1024;
const NEXT_YEAR = NOW + 365 * 24 * 60 * MINUTE_MS;
const UNUSED: TokenCluster = { ...newCluster(3), expiresAt: NEXT_YEAR };
const FOUNDED: TokenCluster = { ...newCompleteCluster(3), expiresAt: NEXT_YEAR };
const sign = (signed: Partial<SignedMessages>): TokenCluster => ({
  ...UNUSED,
  signed: { registrations: [], ...signed },
});
const SIGNED_DELETION = toDeletionTombstone(rules(), { token: "a".repeat(48) as Token }, NOW);

test.for<[string, number, EvictionClass, TokenCluster | Tombstone]>([
  ["an unused token", 14, "protected", UNUSED],
  ["an unused token", 15, "unused", UNUSED],
  ["a bootstrap", 1439, "protected", withRegistrations(UNUSED, request(1))],
  ["a bootstrap", 1440, "used", withRegistrations(UNUSED, request(1))],
  ["a complete token", 0, "justFounded", FOUNDED],
  ["a complete token", 1, "used", FOUNDED],
  ["a token with a report", 89, "protected", sign({ reportedAt: NOW })],
  ["a token with a report", 90, "used", sign({ reportedAt: NOW })],
  ["a token with an announcement", 59, "protected", sign({ reportedAt: 0, announcingUntil: NOW })],
  ["a token with a key", 9999, "protected", { ...FOUNDED, createdBy: "ops" }],
  ["a token with a domain", 9999, "protected", { ...FOUNDED, domain: "example.com" }],
  ["a permanent token", 9999, "protected", { ...FOUNDED, expiresAt: undefined }],
  ["an open token's tombstone", 0, "tombstone", toDeletionTombstone(rules(), UNUSED, NOW)],
  [
    "a keyed token's tombstone",
    30,
    "protected",
    toDeletionTombstone(rules(), { ...UNUSED, createdBy: "ops" }, NOW),
  ],
  ["a signed token's tombstone", 20, "protected", SIGNED_DELETION],
  ["a signed token's tombstone", 21, "tombstone", SIGNED_DELETION],
])("%s counts after %i minutes as %s, and is pinned if it is protected", ([, minutes, standing, state]) => {
  expect(classifyForEviction(state, NOW + minutes * MINUTE_MS)).toBe(standing);
  forEachCharge(state, false, (_address, _bytes, isPinned) =>
    expect(isPinned || standing !== "protected").toBe(true),
  );
});

/** @param groups Tokens of one byte each. @returns how many of each group are evicted. */
function evict(shortage: number, ordinary: number, ...groups: [string, EvictionClass, number][]): number[] {
  const plan = new EvictionPlan();
  const lists = groups.map(([ip, standing, length]) =>
    Array.from({ length }, (): EvictionCandidate => ({ ...identifyClient(ip), standing, bytes: 1 })),
  );
  for (const candidate of lists.flat()) plan.count(candidate);
  runToEnd(plan.decide(shortage, ordinary));
  return lists.map((list) => list.filter((candidate) => plan.take(candidate)).length);
}

test("the heaviest networks are cut to one level, but not below the ordinary amount", () => {
  const groups: [string, EvictionClass, number][] = [
    ["10.0.1.1", "used", 100],
    ["10.0.2.1", "used", 60],
    ["10.0.3.1", "tombstone", 10],
  ];
  expect(evict(30, 10, ...groups)).toEqual([30, 0, 0]);
  expect(evict(60, 10, ...groups)).toEqual([50, 10, 0]);
  expect(evict(999, 10, ...groups)).toEqual([90, 50, 0]);
});

test("an address loses tombstones first, then unused tokens, and those just founded last", () => {
  const standings = ["protected", "justFounded", "used", "unused", "tombstone"] as const;
  const groups = standings.map((standing): [string, EvictionClass, number] => ["10.0.1.1", standing, 10]);
  expect(evict(15, 0, ...groups)).toEqual([0, 0, 0, 5, 10]);
  expect(evict(35, 0, ...groups)).toEqual([0, 5, 10, 10, 10]);
  expect(evict(999, 0, ...groups)).toEqual([0, 10, 10, 10, 10]);
});

test("a quiet address keeps its tokens, even if its heavy neighbour's are protected", () => {
  expect(evict(50, 10, ["10.0.1.1", "unused", 5], ["10.0.1.2", "used", 100])).toEqual([0, 50]);
  expect(evict(50, 10, ["10.0.1.1", "unused", 5], ["10.0.1.2", "protected", 100])).toEqual([0, 0]);
});

test("eviction starts below a quarter of free room, and aims for a third", () => {
  expect([getShortage(1200, 900), getShortage(1200, 901)]).toEqual([0, 101]);
});

test("a purge takes whole networks, and names the network of an address", () => {
  expect(parseNetworks("10.0.1.0/24, 2001:DB8:0::/48")).toEqual(["10.0.1.0/24", "2001:db8::/48"]);
  for (const given of ["10.0.1.7", "10.0.1.0/16"]) expect(() => parseNetworks(given)).toThrow("10.0.1.0/24");
  expect(() => parseNetworks("")).toThrow("such as");
});

/**
 * The strongest attack that we know. One network after another takes the ordinary amount, which eviction leaves alone,
 * and then pins all that it may, with a new address for each request.
 */
function countNetworksToFill(limitMib: number): number {
  const room = limitMib * KIB * KIB * (1 - KEYED_FRACTION);
  const step = 4 * KIB;
  let total = 0;
  let pinnedTotal = 0;
  let networks = 0;
  for (; room - total >= ADDRESS_BYTES_MIN; networks++) {
    for (let held = step; room - total >= ADDRESS_BYTES_MIN; held += step) {
      const pinned = held - getOrdinaryBytes(room);
      if (!fitsShare({ network: held, address: step }, getShare(room - total))) break;
      if (!fitsShare({ network: pinned, address: step }, getPinnedShare(room, pinnedTotal + step))) break;
      total += step;
      if (pinned > 0) pinnedTotal += step;
    }
  }
  return networks;
}

test("filling a registry takes as many networks as docs/reference/security.md says", () => {
  expect([16, 256, 1024, 4096].map(countNetworksToFill)).toEqual([68, 193, 205, 214]);
});
