/** Who pays for each part of a token. test/discovery/service/storage-limit.test.ts compares the estimates with a store. */
import { expect, test } from "vitest";
import type { SignedMessages, Token, TokenCluster, Tombstone } from "#discovery/rules/cluster.ts";
import { toDeletionTombstone } from "#discovery/rules/cluster-rules.ts";
import {
  estimateStoredBytes,
  forEachCharge,
  getPrepaidBytes,
  usePrepaidMessage,
} from "#discovery/rules/storage/stored-size.ts";
import {
  buildLongValue,
  getNodeAddress,
  getNodeId,
  getNodeUrl,
  NOW,
  newCluster,
  request,
  rules,
  withRegistrations,
} from "#test/discovery/support/make.ts";

const CREATOR = "192.0.2.1";
const OTHER_CLIENT = "198.51.100.1";
const create = (size: number) => newCluster(size, { caller: { from: CREATOR } });
const envelope = (length: number) => ({ key: "", signature: "", message: "x".repeat(length) });
const withSigned = (cluster: TokenCluster, signed: Partial<SignedMessages> = {}): TokenCluster => ({
  ...cluster,
  kind: "signed",
  signed: { registrations: [], ...signed },
});

function listCharges(state: TokenCluster | Tombstone, keepsHistory = false): Record<string, number> {
  const charges: Record<string, number> = {};
  forEachCharge(
    state,
    keepsHistory,
    (address, bytes) => (charges[address] = (charges[address] ?? 0) + bytes),
  );
  return charges;
}

const ONE = create(1);
const JOINED = withRegistrations(ONE, request(1));
const removal = (from?: string) => ({ id: getNodeId(1), createdIndex: 3, removedIndex: 4, from });
const refusal = (reason: string) => ({ time: NOW, name: "", address: OTHER_CLIENT, reason });

test.for<[string, TokenCluster, string[]]>([
  ["an ordinary member", JOINED, []],
  ["a proxy", withRegistrations(JOINED, request(2)), [getNodeAddress(2)]],
  [
    "a very long member",
    withRegistrations(ONE, request(1, { value: buildLongValue(1) })),
    [getNodeAddress(1)],
  ],
  [
    "a 16th member",
    withRegistrations(create(16), ...Array.from({ length: 16 }, (_, at) => request(at + 1))),
    [getNodeAddress(16)],
  ],
  ["one removal for each slot", { ...ONE, removed: [removal(OTHER_CLIENT)] }, []],
  ["one more removal", { ...ONE, removed: [removal(), removal(OTHER_CLIENT)] }, [OTHER_CLIENT]],
  ["a removal by the service", { ...ONE, removed: [removal(), removal()] }, []],
  ["a refusal", { ...ONE, refusals: [refusal("")] }, [OTHER_CLIENT]],
  [
    "ordinary signed messages",
    withSigned(JOINED, {
      registrations: [envelope(500)],
      report: envelope(1200),
      reportedFrom: OTHER_CLIENT,
    }),
    [],
  ],
  [
    "a long signed registration",
    withSigned(JOINED, { registrations: [envelope(5000)] }),
    [getNodeAddress(1)],
  ],
  ["a long report", withSigned(ONE, { report: envelope(5000), reportedFrom: OTHER_CLIENT }), [OTHER_CLIENT]],
  [
    "ordinary announcements",
    withSigned(ONE, { announcements: [envelope(700), envelope(2000)], reportedFrom: OTHER_CLIENT }),
    [],
  ],
  [
    "announcements beyond their room",
    withSigned(ONE, { announcements: [envelope(7000)], reportedFrom: OTHER_CLIENT }),
    [OTHER_CLIENT],
  ],
])("the charges for a token with %s cover its size, and go to the right payers", ([, cluster, others]) => {
  const charges = listCharges(cluster);
  expect(Object.keys(charges)).toEqual([CREATOR, ...others]);
  expect(Object.values(charges).reduce((sum, bytes) => sum + bytes)).toBeGreaterThanOrEqual(
    estimateStoredBytes(cluster),
  );
});

test("a member pays only for its bytes beyond the prepaid 768", () => {
  const long = withRegistrations(ONE, request(1, { value: buildLongValue(1) }));
  expect(listCharges(long)[getNodeAddress(1)]).toBe(
    estimateStoredBytes(long) - estimateStoredBytes(ONE) - 768,
  );
});

const TEXT = "x".repeat(1000);

test.for<[string, TokenCluster | Tombstone, number]>([
  ["label", { ...ONE, label: TEXT }, 1],
  ["key name", { ...ONE, createdBy: TEXT }, 1],
  ["SRV name", { ...ONE, srvName: TEXT }, 1],
  ["domain, which also has an index", { ...ONE, domain: TEXT }, 2],
  ["custom name, which is also in keys", { ...ONE, kind: "custom", token: TEXT as Token }, 4],
  ["custom name that JSON escapes", { ...ONE, kind: "custom", token: `a${"\0".repeat(1000)}a` as Token }, 24],
  ["tombstone's name", toDeletionTombstone(rules(), { token: TEXT as Token }, NOW), 4],
  ["descriptor", withSigned(ONE, { descriptor: envelope(1000) }), 1],
  ["refusal in three-byte characters", { ...ONE, refusals: [refusal("€".repeat(1000))] }, 3],
])("the estimate grows with a long %s", ([, state, bytesPerCharacter]) => {
  expect(Math.floor(estimateStoredBytes(state) / 1000)).toBe(bytesPerCharacter);
});

test("a tombstone is charged to the token's creator, including its idempotency key", () => {
  const tombstone = toDeletionTombstone(rules(), ONE, NOW);
  expect(listCharges(tombstone)).toEqual({ [CREATOR]: estimateStoredBytes(tombstone) });
  expect(estimateStoredBytes({ ...tombstone, idempotencyHash: "h" })).toBeGreaterThan(
    estimateStoredBytes(tombstone),
  );
});

const declared = [1, 2].map((n) => ({ name: `m${n}`, peerUrl: getNodeUrl(n) }));
const DECLARED = newCluster(2, { declared, caller: { from: CREATOR } });

test.for<[string, TokenCluster, number]>([
  ["an incomplete token", withRegistrations(create(3), request(1)), 3],
  ["a token with a declared member that has not registered", withRegistrations(DECLARED, request(1)), 2],
  ["a complete token", JOINED, 0],
  ["a new signed token", withSigned(create(7)), 7],
  ["a signed token that has reported", withSigned(create(7), { report: envelope(1) }), 4],
])(
  "in a store with history, the creator of %s pays for the versions still to come",
  ([, cluster, versions]) => {
    const announcementRoom = cluster.signed === undefined ? 0 : 18 * 1024;
    expect(listCharges(cluster, true)[CREATOR]).toBe(
      (1 + versions) * getPrepaidBytes(cluster) + announcementRoom,
    );
  },
);

test("a signed token has four prepaid messages, and regains one every half hour", () => {
  let busyUntil: number | undefined;
  const use = (minutes: number): boolean => {
    const next = usePrepaidMessage(busyUntil, NOW + minutes * 60_000);
    busyUntil = next ?? busyUntil;
    return next !== undefined;
  };
  expect([0, 0, 0, 0, 29, 30, 30].map(use)).toEqual([true, true, true, true, false, true, false]);
});
