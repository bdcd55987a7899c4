/** The conversion of the records that quorate 0.6 served. */

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseEntry } from "#discovery/registry/etcd/token-entry.ts";
import { toPublishedOrNothing } from "#discovery/registry/journal.ts";
import { toRow } from "#discovery/registry/sqlite/sqlite-rows.ts";
import { upgradeRecord } from "#discovery/registry/upgrade-record.ts";
import { Random } from "#test/sim/random.ts";
import { SEED } from "#test/support/seed.ts";
import { FULL_RECORDS } from "../support/full-records.ts";
import { TOKEN } from "../support/make.ts";
import { OLD_CLUSTER, OLD_LISTED_MEMBER, OLD_MEMBER, OLD_TOMBSTONE } from "../support/old-records.ts";

const { createdIndex, createdAt } = OLD_CLUSTER;
const { signed } = FULL_RECORDS.signed;
const SETTINGS = { label: "blue", domain: "example.com", clientPort: 4001, srvName: "main" };
const LISTED = { members: [OLD_LISTED_MEMBER], expiresAt: undefined };
const RESERVED = { members: [{ ...OLD_LISTED_MEMBER, isReserved: true }] };
const DNS_MEMBER = { name: "M1", peerUrl: "http://10.0.0.1:2380" };

const OPEN = { ...OLD_CLUSTER, kind: "open", isCustom: false, settings: {} };
const DNS = {
  kind: "dns",
  token: TOKEN,
  createdIndex,
  createdAt,
  settings: {},
  members: [{ ...DNS_MEMBER, hostLabel: "a1" }],
};

/** Each case has its differences from `OLD_CLUSTER`, and the whole result. */
const CASES: [string, object, object][] = [
  ["a minted token is open", {}, OPEN],
  ["a custom token is open, and says so", { kind: "custom" }, { ...OPEN, isCustom: true }],
  [
    "a signed token has only its own fields",
    { kind: "signed", signed },
    { ...OPEN, kind: "signed", signed, isCustom: undefined, removed: undefined },
  ],
  ["the settings form one object", SETTINGS, { ...OPEN, settings: SETTINGS }],
  ["a listed member keeps its ID as its host label", LISTED, DNS],
  [
    "a member that was published under its name needs no host label",
    { ...LISTED, members: [{ ...OLD_LISTED_MEMBER, id: "m1" }] },
    { ...DNS, members: [DNS_MEMBER] },
  ],
  ["a DNS token has no proxies", { ...LISTED, members: [OLD_LISTED_MEMBER, OLD_MEMBER] }, DNS],
  [
    "the founders of a partial list are reserved",
    { ...LISTED, size: 2, sealedIndex: undefined },
    { ...OPEN, ...LISTED, ...RESERVED, size: 2, sealedIndex: undefined },
  ],
  ["a token that expires is no DNS token", { members: [OLD_LISTED_MEMBER] }, { ...OPEN, ...RESERVED }],
  [
    "a token with a registered founder is no DNS token",
    { ...LISTED, size: 2, members: [OLD_LISTED_MEMBER, OLD_MEMBER] },
    { ...OPEN, ...LISTED, size: 2, members: [...RESERVED.members, OLD_MEMBER] },
  ],
];

test.for(CASES)("after the upgrade, %s", ([, changes, expected]) => {
  expect(upgradeRecord(TOKEN, { ...OLD_CLUSTER, ...changes })).toEqual(expected);
});

test.for([{ from: "" }, { answered: false }])(
  "a member that has registered with %j does not make a DNS token",
  (fields) => {
    const changes = { members: [{ ...OLD_MEMBER, ...fields }], expiresAt: undefined };
    expect(upgradeRecord(TOKEN, { ...OLD_CLUSTER, ...changes })).toEqual({ ...OPEN, ...changes });
  },
);

test("an outdated expiry is corrected before the kind is inferred", () => {
  expect(upgradeRecord(TOKEN, { ...OLD_CLUSTER, members: [OLD_LISTED_MEMBER] }, false)).toEqual(DNS);
  expect(upgradeRecord(TOKEN, OLD_CLUSTER, false)).toEqual(OPEN);
});

test("a tombstone only gains its kind", () => {
  expect(upgradeRecord(TOKEN, OLD_TOMBSTONE)).toEqual({ kind: "tombstone", ...OLD_TOMBSTONE });
});

test.for([{ token: "other" }, { size: 0 }, { kind: "signed" }, { clientPort: "4001" }])(
  "an old record with %j is damaged",
  (changes) => {
    expect(upgradeRecord(TOKEN, { ...OLD_CLUSTER, ...changes })).toBeUndefined();
  },
);

test("a minted token in etcd is damaged if version 0.2 has published it as its DNS name", () => {
  const entry = { format: 1, index: 3, writes: [], state: OLD_CLUSTER };
  expect(parseEntry(TOKEN, JSON.stringify(entry))).toBeUndefined();
  expect(parseEntry(TOKEN, JSON.stringify({ ...entry, isHashed: true }))?.state).toEqual(OPEN);
});

test("an old or new record with a random value in any field is either rejected, or can be stored again", () => {
  const old = [OLD_TOMBSTONE, ...CASES.map(([, changes]) => ({ ...OLD_CLUSTER, ...changes }))];
  const random = new Random(SEED);
  const values = [
    "",
    -1,
    0.5,
    [],
    {},
    ...fc.sample(fc.jsonValue({ maxDepth: 1 }), { seed: SEED, numRuns: 20 }),
  ];
  for (const [format, states] of [
    [1, old],
    [2, Object.values(FULL_RECORDS)],
  ] as const) {
    for (const state of states) {
      const entry = {
        format,
        index: 3,
        writes: [],
        isHashed: true,
        hasRightExpiry: random.chance(500),
        state,
      };
      const texts = [
        ...replaceEachField(entry, () => null),
        ...replaceEachField(entry, () => values[random.below(values.length)]),
      ];
      for (const record of texts.flatMap((text) => parseEntry(state.token, text)?.state ?? [])) {
        expect(toRow(record, 2).base_bytes).toBeGreaterThan(0);
        expect(() => toPublishedOrNothing(record)).not.toThrow();
      }
    }
  }
});

/** Yields the entry's JSON once for each field at any depth, with another value in that field. */
function* replaceEachField(entry: object, getValue: () => unknown): Generator<string> {
  for (let position = 0; ; position++) {
    let visited = 0;
    const text = JSON.stringify(entry, (_name, value: unknown) =>
      visited++ === position ? getValue() : value,
    );
    if (visited <= position) return;
    yield text;
  }
}
