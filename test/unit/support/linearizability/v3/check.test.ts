/** The checker must accept the history of a sequential store, and detect mutations of it. */
import { expect, test } from "vitest";
import {
  checkOperations,
  checkWatch,
  FIRST_REVISION,
  type Log,
  type Operation,
  type Watched,
} from "#test/support/linearizability/v3/check.ts";
import { checkGrants, GUARDED } from "#test/support/linearizability/v3/grants.ts";
import {
  applyTo,
  type Call,
  type Change,
  computeEffect,
  type Stored,
  type TxnOp,
} from "#test/support/linearizability/v3/keyspace.ts";
import { createSeededRandom, type Random } from "#test/support/random.ts";

const KEYS = ["a", "b", "b1", "c"];

function makeCall(random: Random, number: number, keys: ReadonlyMap<string, Stored>): Call {
  const pick = (): string => KEYS[random.below(KEYS.length)] ?? "a";
  const op = (): TxnOp => {
    const key = pick();
    const end = random.chance(0.5) ? undefined : "c";
    if (random.chance(0.5)) return { type: "put", key, value: `v${number}` };
    return { type: random.chance(0.3) ? "delete" : "range", key, end };
  };
  if (random.chance(0.4)) return { conditions: [], success: [op()], failure: [] };
  const key = pick();
  const modRevision = random.chance(0.6) ? (keys.get(key)?.modRevision ?? 0) : random.below(10);
  return {
    conditions: [{ key, modRevision }],
    success: [{ type: "put", key, value: `v${number}` }, op()],
    failure: [op()],
  };
}

interface World {
  readonly operations: readonly Operation[];
  readonly log: readonly (readonly Change[])[];
}

/** Generates a valid history. Each call takes effect before its return, or possibly never if it is indeterminate. */
function makeWorld(seed: number): World {
  const random = createSeededRandom(seed);
  const keys = new Map<string, Stored>();
  const log: (readonly Change[])[] = [];
  const pasts: ReadonlyMap<string, Stored>[] = [new Map()];
  const operations: Operation[] = [];
  let clock = 0;
  for (let number = 0; number < 120; number++) {
    const call = makeCall(random, number, keys);
    const called = clock++;
    const isIndeterminate = random.chance(0.1);
    const isLost = isIndeterminate && random.chance(0.5);
    const client = `c${number % 5}`;
    const isRead = call.success.every(({ type }) => type === "range") && call.conditions.length === 0;
    const isSerializable = isRead && random.chance(0.3);
    if (isLost) {
      operations.push({
        client,
        call,
        isSerializable: false,
        outcome: { type: "unknown" },
        called,
        returned: Infinity,
      });
      continue;
    }
    const current = log.length + 1;
    const seen = isSerializable ? random.below(current) + 1 : current;
    const at = isSerializable ? (pasts[seen - 1] ?? keys) : keys;
    const effect = computeEffect(at, call, current + 1);
    const { changes, ...answer } = effect;
    let revision = seen;
    if (changes.length > 0) {
      revision = current + 1;
      log.push(changes);
      applyTo(keys, changes, revision);
      pasts.push(new Map(keys));
    }
    const returned = isIndeterminate ? Infinity : clock++ + random.below(4) * 0.1;
    const outcome = isIndeterminate
      ? ({ type: "unknown" } as const)
      : ({ type: "done", revision, ...answer } as const);
    operations.push({ client, call, isSerializable, outcome, called, returned });
  }
  return { operations, log };
}

test("the checker accepts the histories of a sequential store", () => {
  for (let seed = 0; seed < 200; seed++) {
    const { operations, log } = makeWorld(seed);
    expect({ seed, found: checkOperations(operations, log) }).toEqual({ seed, found: undefined });
  }
});

test("the checker detects most responses whose revision is off by one", () => {
  let found = 0;
  let tried = 0;
  for (let seed = 0; seed < 200; seed++) {
    const random = createSeededRandom(seed);
    const { operations, log } = makeWorld(seed);
    const at = random.below(operations.length);
    const mutated = operations.map((operation, index) =>
      index === at && operation.outcome.type === "done"
        ? {
            ...operation,
            outcome: {
              ...operation.outcome,
              revision: operation.outcome.revision + (random.chance(0.5) ? 1 : -1),
            },
          }
        : operation,
    );
    tried += 1;
    if (checkOperations(mutated, log) !== undefined) found += 1;
  }
  // Some mutations stay valid: they hit an indeterminate call, or a read with the same result at both revisions.
  expect(found).toBeGreaterThan(tried * 0.6);
});

const put = (value: string): Call => ({
  conditions: [],
  success: [{ type: "put", key: "k", value }],
  failure: [],
});
const GET: Call = { conditions: [], success: [{ type: "range", key: "k", end: undefined }], failure: [] };
const PUT_DONE = { type: "done", succeeded: true, results: [{ type: "put" }] } as const;
const saw = (value: string, modRevision: number): Operation["outcome"] => ({
  type: "done",
  revision: modRevision,
  succeeded: true,
  results: [{ type: "range", found: [["k", { value, modRevision }]] }],
});
const operation = (
  call: Call,
  outcome: Operation["outcome"],
  called: number,
  isSerializable = false,
): Operation => ({
  client: "c",
  call,
  isSerializable,
  outcome,
  called,
  returned: outcome.type === "unknown" ? Infinity : called + 1,
});
const LOG = [[{ key: "k", value: "1" }], [{ key: "k", value: "2" }]];
const FIRST = operation(put("1"), { ...PUT_DONE, revision: 2 }, 0);
const SECOND = operation(put("2"), { ...PUT_DONE, revision: 3 }, 2);

test.for<readonly [title: string, history: readonly Operation[], log: typeof LOG, found: string | undefined]>(
  [
    ["two writes", [FIRST, SECOND], LOG, undefined],
    ["a stale read", [FIRST, SECOND, operation(GET, saw("1", 2), 4)], LOG, "began when another had ended"],
    ["a stale serializable read", [FIRST, SECOND, operation(GET, saw("1", 2), 4, true)], LOG, undefined],
    ["a lost write", [FIRST, SECOND], LOG.slice(0, 1), "is not in the log"],
    ["a logged write that no client made", [FIRST], LOG, "was made by nobody"],
    ["an indeterminate write", [FIRST, operation(put("2"), { type: "unknown" }, 0)], LOG, undefined],
    [
      "a logged value that differs from the write",
      [FIRST, operation(put("x"), { ...PUT_DONE, revision: 3 }, 2)],
      LOG,
      "revision 3 should be",
    ],
    [
      "a revision given twice",
      [FIRST, operation(put("2"), { ...PUT_DONE, revision: 2 }, 0)],
      LOG,
      "have one revision",
    ],
    [
      "a read of a value that was never written",
      [FIRST, SECOND, operation(GET, saw("3", 3), 4)],
      LOG,
      "should have been answered",
    ],
    [
      "a write ordered before one that had already returned",
      [
        operation(put("1"), { ...PUT_DONE, revision: 2 }, 5),
        operation(put("2"), { ...PUT_DONE, revision: 3 }, 0),
      ],
      LOG,
      "began when another had ended",
    ],
  ],
)("the checker gives the right verdict on %s", ([, history, log, found]) => {
  const verdict = checkOperations(history, log);
  expect(verdict === undefined).toBe(found === undefined);
  expect(verdict ?? "").toContain(found ?? "");
});

test("checkWatch rejects missing, reordered and duplicate events", () => {
  const log = [...LOG, [{ key: "other", value: "x" }], [{ key: "k", value: undefined }]];
  const events = [
    { key: "k", value: "1", revision: 2 },
    { key: "k", value: "2", revision: 3 },
    { key: "k", value: undefined, revision: 5 },
  ];
  const watched: Watched = { watcher: "w", from: 2, prefix: "k", events, until: 5 };
  expect(checkWatch(watched, log)).toBeUndefined();
  expect(checkWatch({ ...watched, from: 3, events: events.slice(1) }, log)).toBeUndefined();
  for (const wrong of [
    events.slice(1),
    events.slice(0, 2),
    events.toReversed(),
    [...events, events[2] ?? events[0]],
  ])
    expect(checkWatch({ ...watched, events: wrong.filter((event) => event !== undefined) }, log)).toContain(
      "w received",
    );
});

test("checkGrants rejects a write outside a grant, and a rejection during one", () => {
  const wrote = (...revisions: readonly number[]): Log =>
    Array.from({ length: 9 }, (_, at) =>
      revisions.includes(at + FIRST_REVISION) ? [{ key: `${GUARDED}a`, value: "v" }] : [],
    );
  const grants = [
    { after: 2, until: 5, given: 10, taken: 20 },
    { after: 7, until: Infinity, given: 30, taken: Infinity },
  ];
  expect(checkGrants(wrote(3, 5, 8), grants, [{ called: 9, returned: 12 }])).toBeUndefined();
  for (const outside of [2, 6, 7])
    expect(checkGrants(wrote(outside), grants, [])).toContain("without a right");
  expect(checkGrants([], grants, [{ called: 11, returned: 19 }])).toContain("was refused");
  expect(checkGrants([], grants, [{ called: 31, returned: 32 }])).toContain("was refused");
});
