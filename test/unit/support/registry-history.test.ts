import { expect, test } from "vitest";
import { CHECKS, checkHistory, OUTAGE_GRACE_MS } from "#test/rigs/registry-faults/check.ts";
import type { Entry, MemberHistory, TokenHistory } from "#test/rigs/registry-faults/history.ts";
import { findStoreOutages } from "#test/rigs/registry-faults/store-outages.ts";

const A = { url: "a", index: 2 };
const B = { url: "b", index: 3 };
const C = { url: "c", index: 4 };
const JOINED = { type: "joined", urls: ["b", "a"] } as const;
const OUTAGE = { from: 100, to: 200 };

type Changes = Partial<TokenHistory & Record<"a" | "c", Partial<MemberHistory>>>;

/** A correct history, unless changed: a and b form a cluster of two, and c is too late. */
function token({ a, c, ...changes }: Changes = {}): TokenHistory {
  return {
    url: "https://x/one",
    size: 2,
    protocol: "v2",
    isReal: false,
    domain: undefined,
    members: [
      { url: "a", acknowledged: { at: 10, index: 2 }, listings: [], outcome: JOINED, ...a },
      { url: "b", acknowledged: { at: 20 }, listings: [], outcome: JOINED },
      { url: "c", listings: [], outcome: { type: "full" }, ...c },
    ],
    finals: [{ entries: [A, B, C], published: 2 }],
    ...changes,
  };
}

const ends = (...entries: Entry[]): Changes => ({ finals: [{ entries }] });
const lists = (sentAt: number, index: number, ...entries: Entry[]): Changes => ({
  a: { listings: [{ sentAt, index, entries }] },
});
const fails = (at: number): Changes => ({ a: { outcome: { type: "failed", at, message: "502" } } });

function listViolatedChecks(tokens: readonly Changes[]): string[] {
  return [
    ...new Set(
      checkHistory({ tokens: tokens.map(token), failedCreations: [], outages: [OUTAGE] }).map(
        ({ check }) => check,
      ),
    ),
  ];
}

const FAULTY: readonly [check: string, ...tokens: Changes[]][] = [
  ["no token is given twice", {}, { url: "https://y/one" }],
  ["no domain is given twice", { domain: "d" }, { url: "https://x/two", domain: "d" }],
  [
    "every front end has the token, with the same members",
    { finals: [{ entries: [A, B] }, { entries: [A] }] },
  ],
  ["every front end has the token, with the same members", { members: [], finals: [undefined] }],
  ["every front end has the token, with the same members", { members: [], finals: [] }],
  ["every front end publishes the domain", { domain: "d", finals: [{ entries: [A, B], published: 0 }] }],
  ["no index is given twice", ends(A, B, { ...C, index: 3 })],
  ["no member has two places", ends(A, B, { ...B, index: 4 })],
  ["only the token's own members are listed", ends(A, B, { ...C, url: "stranger" })],
  ["no rank is given twice", lists(15, 3, A, { ...C, index: 3 })],
  ["a list's index separates its members from later ones", lists(15, 3, A)],
  ["a list's index separates its members from later ones", lists(15, 1, A)],
  ["every acknowledged registration is kept", { ...ends(A, B), c: { acknowledged: { at: 30 } } }],
  ["every acknowledged registration is kept", { c: { acknowledged: { at: 30, index: 5 } } }],
  ["an incomplete list has every member acknowledged before its request", lists(21, 2, A)],
  ["all members start with the same list", { a: { outcome: { type: "joined", urls: ["a", "c"] } } }],
  ["no place is given twice", { c: { outcome: JOINED } }],
  ["only a surplus member finds the cluster full", { a: { outcome: { type: "full" } } }],
  ["only a surplus member finds the cluster full", { ...ends(A, B), size: 3 }],
  ["no member is left waiting", { a: { outcome: { type: "waiting" } } }],
  ["a member fails only during an outage", fails(OUTAGE.from - 1)],
  ["a member fails only during an outage", fails(OUTAGE.to + OUTAGE_GRACE_MS + 1)],
];

test.for(FAULTY)("a faulty history violates only: %s", ([check, ...tokens]) => {
  expect(listViolatedChecks(tokens)).toEqual([check]);
});

test("/new may fail only during an outage", () => {
  const history = { tokens: [], failedCreations: [OUTAGE.from - 1, OUTAGE.from], outages: [OUTAGE] };
  expect(checkHistory(history)).toEqual([{ check: "/new fails only during an outage" }]);
});

test("every check has a faulty history", () => {
  expect(new Set(FAULTY.map(([check]) => check))).toEqual(new Set(Object.keys(CHECKS)));
});

test.for<[string, ...Changes[]]>([
  ["two domains", { domain: "d" }, { url: "https://x/two", domain: "e" }],
  ["a list that races a registration", lists(19, 2, A)],
  ["a cached complete list", { ...lists(40, 3, A, B), c: { acknowledged: { at: 30 } } }],
  ["a request that began during an outage and failed", fails(OUTAGE.to + OUTAGE_GRACE_MS)],
])("a correct history passes: %s", ([, ...tokens]) => {
  expect(listViolatedChecks(tokens)).toEqual([]);
});

test.for<[string, [number, number][], [number, number][]]>([
  ["an election", [[0, 2200]], []],
  [
    "two elections that no request meets both of",
    [
      [0, 2200],
      [5000, 7200],
    ],
    [],
  ],
  [
    "an election and a short pause",
    [
      [0, 2000],
      [2500, 3300],
    ],
    [],
  ],
  ["a long pause", [[0, 3000]], [[0, 3000]]],
  [
    "two pauses with a moment between them",
    [
      [0, 2400],
      [2500, 4900],
    ],
    [[0, 4900]],
  ],
])("only pauses that take most of a request's time are an outage: %s", ([, pauses, outages]) => {
  const found = findStoreOutages(pauses.map(([from, to]) => ({ from, to })));
  expect(found.map(({ from, to }) => [from, to])).toEqual(outages);
});
