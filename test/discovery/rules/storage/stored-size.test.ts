/** Who pays for each part of a token. test/discovery/service/storage-limit.test.ts compares the estimates with a store. */
import { expect, test } from "vitest";
import type { Cluster, SignedMessages, Token, Tombstone } from "#discovery/rules/cluster.ts";
import { deletionOf } from "#discovery/rules/cluster-rules.ts";
import {
  eachCharge,
  prepaidBytes,
  storedBytes,
  usePrepaidMessage,
} from "#discovery/rules/storage/stored-size.ts";
import {
  addressOf,
  idOf,
  longValueOf,
  NOW,
  newCluster,
  registered,
  request,
  rules,
  urlOf,
} from "#test/discovery/support/make.ts";

const CREATOR = "192.0.2.1";
const STRANGER = "198.51.100.1";
const create = (size: number) => newCluster(size, { caller: { from: CREATOR } });
const envelope = (length: number) => ({ key: "", signature: "", message: "x".repeat(length) });
const withSigned = (cluster: Cluster, signed: Partial<SignedMessages> = {}): Cluster => ({
  ...cluster,
  kind: "signed",
  signed: { registrations: [], ...signed },
});

function listCharges(state: Cluster | Tombstone, keepsHistory = false): Record<string, number> {
  const charges: Record<string, number> = {};
  eachCharge(state, keepsHistory, (address, bytes) => (charges[address] = (charges[address] ?? 0) + bytes));
  return charges;
}

const ONE = create(1);
const JOINED = registered(ONE, request(1));
const removal = (from?: string) => ({ id: idOf(1), createdIndex: 3, removedIndex: 4, from });
const refusal = (reason: string) => ({ time: NOW, name: "", address: STRANGER, reason });

test.for<[string, Cluster, string[]]>([
  ["an ordinary member", JOINED, []],
  ["a proxy", registered(JOINED, request(2)), [addressOf(2)]],
  ["a very long member", registered(ONE, request(1, { value: longValueOf(1) })), [addressOf(1)]],
  [
    "a 16th member",
    registered(create(16), ...Array.from({ length: 16 }, (_, at) => request(at + 1))),
    [addressOf(16)],
  ],
  ["one removal for each slot", { ...ONE, removed: [removal(STRANGER)] }, []],
  ["one more removal", { ...ONE, removed: [removal(), removal(STRANGER)] }, [STRANGER]],
  ["a removal by the service", { ...ONE, removed: [removal(), removal()] }, []],
  ["a refusal", { ...ONE, refusals: [refusal("")] }, [STRANGER]],
  [
    "ordinary signed messages",
    withSigned(JOINED, { registrations: [envelope(500)], report: envelope(1200), reportedFrom: STRANGER }),
    [],
  ],
  ["a long signed registration", withSigned(JOINED, { registrations: [envelope(5000)] }), [addressOf(1)]],
  ["a long report", withSigned(ONE, { report: envelope(5000), reportedFrom: STRANGER }), [STRANGER]],
  [
    "ordinary announcements",
    withSigned(ONE, { announcements: [envelope(700), envelope(2000)], reportedFrom: STRANGER }),
    [],
  ],
  [
    "announcements beyond their room",
    withSigned(ONE, { announcements: [envelope(7000)], reportedFrom: STRANGER }),
    [STRANGER],
  ],
])("the charges for a token with %s cover its size, and go to the right payers", ([, cluster, others]) => {
  const charges = listCharges(cluster);
  expect(Object.keys(charges)).toEqual([CREATOR, ...others]);
  expect(Object.values(charges).reduce((sum, bytes) => sum + bytes)).toBeGreaterThanOrEqual(
    storedBytes(cluster),
  );
});

test("a member pays only for its bytes beyond the prepaid 768", () => {
  const long = registered(ONE, request(1, { value: longValueOf(1) }));
  expect(listCharges(long)[addressOf(1)]).toBe(storedBytes(long) - storedBytes(ONE) - 768);
});

const TEXT = "x".repeat(1000);

test.for<[string, Cluster | Tombstone, number]>([
  ["label", { ...ONE, label: TEXT }, 1],
  ["key name", { ...ONE, createdBy: TEXT }, 1],
  ["SRV name", { ...ONE, srvName: TEXT }, 1],
  ["domain, which also has an index", { ...ONE, domain: TEXT }, 2],
  ["custom name, which is also in keys", { ...ONE, kind: "custom", token: TEXT as Token }, 4],
  ["custom name that JSON escapes", { ...ONE, kind: "custom", token: `a${"\0".repeat(1000)}a` as Token }, 24],
  ["tombstone's name", deletionOf(rules(), { token: TEXT as Token }, NOW), 4],
  ["descriptor", withSigned(ONE, { descriptor: envelope(1000) }), 1],
  ["refusal in three-byte characters", { ...ONE, refusals: [refusal("€".repeat(1000))] }, 3],
])("the estimate grows with a long %s", ([, state, bytesPerCharacter]) => {
  expect(Math.floor(storedBytes(state) / 1000)).toBe(bytesPerCharacter);
});

test("a tombstone is charged to the token's creator, including its idempotency key", () => {
  const tombstone = deletionOf(rules(), ONE, NOW);
  expect(listCharges(tombstone)).toEqual({ [CREATOR]: storedBytes(tombstone) });
  expect(storedBytes({ ...tombstone, idempotencyHash: "h" })).toBeGreaterThan(storedBytes(tombstone));
});

const declared = [1, 2].map((n) => ({ name: `m${n}`, peerUrl: urlOf(n) }));
const DECLARED = newCluster(2, { declared, caller: { from: CREATOR } });

test.for<[string, Cluster, number]>([
  ["an incomplete token", registered(create(3), request(1)), 3],
  ["a token with a declared member that has not registered", registered(DECLARED, request(1)), 2],
  ["a complete token", JOINED, 0],
  ["a new signed token", withSigned(create(7)), 7],
  ["a signed token that has reported", withSigned(create(7), { report: envelope(1) }), 4],
])(
  "in a store with history, the creator of %s pays for the versions still to come",
  ([, cluster, versions]) => {
    const announcementRoom = cluster.signed === undefined ? 0 : 18 * 1024;
    expect(listCharges(cluster, true)[CREATOR]).toBe(
      (1 + versions) * prepaidBytes(cluster) + announcementRoom,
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
