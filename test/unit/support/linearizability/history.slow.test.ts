import { expect, test } from "vitest";
import { isPossible } from "#test/support/linearizability/brute-force.ts";
import { checkHistory, type Operation } from "#test/support/linearizability/history.ts";
import { makeHistory, mutate } from "#test/support/linearizability/make-history.ts";
import { Recorder } from "#test/support/linearizability/recorder.ts";
import type { Call, Outcome } from "#test/support/linearizability/register.ts";
import { createSeededRandom } from "#test/support/random.ts";

const READ: Call = { type: "read" };
const write = (value: string): Call => ({ type: "write", value });
const swap = (prevValue: string, value: string): Call => ({
  type: "compareAndSwap",
  prevValue,
  prevIndex: undefined,
  value,
});
const swapAt = (prevIndex: number, value: string): Call => ({
  type: "compareAndSwap",
  prevValue: undefined,
  prevIndex,
  value,
});
const done = (index: number): Outcome => ({ type: "done", index });
const saw = (value: string, index: number): Outcome => ({ type: "read", value, index });
const rejected = (value?: string, index?: number): Outcome => ({ type: "refused", value, index });
const ABSENT: Outcome = { type: "absent" };
const INDETERMINATE: Outcome = { type: "unknown" };

/** An operation without `returned` is indeterminate. */
type Row = readonly [call: Call, outcome: Outcome, called: number, returned?: number];
const toHistory = (rows: readonly Row[]): Operation[] =>
  rows.map(([call, outcome, called, returned = Infinity], at) => ({
    client: `c${at}`,
    key: "/k",
    call,
    outcome,
    called,
    returned,
  }));

const POSSIBLE: Readonly<Record<string, readonly Row[]>> = {
  "no operations": [],
  "sequential operations": [
    [READ, ABSENT, 0, 1],
    [write("a"), done(4), 2, 3],
    [READ, saw("a", 4), 4, 5],
    [swap("a", "b"), done(6), 6, 7],
    [swapAt(6, "c"), done(7), 8, 9],
    [{ type: "delete" }, done(8), 10, 11],
    [{ type: "create", value: "d" }, done(9), 12, 13],
    [{ type: "create", value: "e" }, rejected(), 14, 15],
  ],
  "two writes at once, in either order": [
    [write("a"), done(5), 0, 10],
    [write("b"), done(4), 1, 9],
    [READ, saw("a", 5), 11, 12],
  ],
  "a read that overlaps a write may or may not see it": [
    [write("a"), done(4), 0, 9],
    [READ, ABSENT, 1, 2],
    [READ, saw("a", 4), 3, 4],
  ],
  "an indeterminate write is seen much later": [
    [write("a"), INDETERMINATE, 0],
    [write("b"), done(4), 1, 2],
    [READ, saw("b", 4), 3, 4],
    [READ, saw("a", 6), 5, 6],
    [swapAt(6, "c"), done(7), 7, 8],
  ],
  "an indeterminate write never takes effect": [
    [write("a"), INDETERMINATE, 0],
    [READ, ABSENT, 1, 2],
  ],
  "an indeterminate write explains a refused create": [
    [write("a"), INDETERMINATE, 0],
    [{ type: "create", value: "b" }, rejected(), 1, 2],
  ],
  "an indeterminate swap of an indeterminate write": [
    [write("a"), INDETERMINATE, 0],
    [swap("a", "b"), INDETERMINATE, 1],
    [READ, saw("b", 9), 2, 3],
  ],
  "a refused swap reveals an indeterminate write": [
    [write("a"), done(4), 0, 1],
    [write("b"), INDETERMINATE, 2],
    [swapAt(4, "c"), rejected(undefined, 5), 3, 4],
    [READ, saw("b", 5), 5, 6],
  ],
};

const IMPOSSIBLE: Readonly<Record<string, readonly Row[]>> = {
  "a lost write": [
    [write("a"), done(4), 0, 1],
    [READ, ABSENT, 2, 3],
  ],
  "a stale read": [
    [write("a"), done(4), 0, 1],
    [write("b"), done(5), 2, 3],
    [READ, saw("a", 4), 4, 5],
  ],
  "reads that go back in time while a write is under way": [
    [write("a"), done(4), 0, 1],
    [write("b"), done(5), 2, 20],
    [READ, saw("b", 5), 3, 4],
    [READ, saw("a", 4), 5, 6],
  ],
  "two swaps of one value": [
    [write("a"), done(4), 0, 1],
    [swap("a", "b"), done(5), 2, 9],
    [swap("a", "c"), done(6), 3, 8],
  ],
  "two swaps of one index": [
    [write("a"), done(4), 0, 1],
    [swapAt(4, "b"), done(5), 2, 9],
    [swapAt(4, "c"), done(6), 3, 8],
  ],
  "an indeterminate write takes effect twice": [
    [write("a"), INDETERMINATE, 0],
    [READ, saw("a", 4), 1, 2],
    [write("b"), done(5), 3, 4],
    [READ, saw("a", 6), 5, 6],
  ],
  "an indeterminate swap of a value that never existed": [
    [swap("x", "b"), INDETERMINATE, 0],
    [READ, saw("b", 5), 1, 2],
  ],
  "the right value with another index": [
    [write("a"), done(4), 0, 1],
    [READ, saw("a", 5), 2, 3],
  ],
  "a change with an index below an earlier one's": [
    [write("a"), done(7), 0, 1],
    [write("b"), done(6), 2, 3],
  ],
  "a swap that is refused although its condition holds": [
    [write("a"), done(4), 0, 1],
    [swap("a", "b"), rejected(), 2, 3],
  ],
  "a refused swap that reports the wrong value": [
    [write("a"), done(4), 0, 1],
    [swap("x", "b"), rejected("y"), 2, 3],
  ],
  "a successful create of an existing key": [
    [write("a"), done(4), 0, 1],
    [{ type: "create", value: "b" }, done(5), 2, 3],
  ],
  "a successful delete of a missing key": [[{ type: "delete" }, done(4), 0, 1]],
};

for (const [name, rows] of Object.entries(POSSIBLE)) {
  test(`the checker accepts a history: ${name}`, () => {
    expect(checkHistory(toHistory(rows))).toEqual({ type: "linearizable", operations: rows.length });
    expect(isPossible(toHistory(rows))).toBe(true);
  });
}

for (const [name, rows] of Object.entries(IMPOSSIBLE)) {
  test(`the checker rejects a history: ${name}`, () => {
    expect(checkHistory(toHistory(rows)).type).toBe("violation");
    expect(isPossible(toHistory(rows))).toBe(false);
  });
}

test("a violation's report shows the operations before it, and those that cannot come next", () => {
  const verdict = checkHistory(toHistory(IMPOSSIBLE["a stale read"] ?? []));
  expect(verdict).toEqual({
    type: "violation",
    text: [
      "what was seen of /k cannot have happened with one copy of it",
      "an order was found for 1 of 3, of which the last are",
      '  [0..1] c0: write "a" /k -> done at 4',
      'after which the key is "a" at 4, and none of these fits next',
      '  [2..3] c1: write "b" /k -> done at 5',
      '  [4..5] c2: read /k -> "a" at 4',
    ].join("\n"),
  });
});

test("changes to two keys that share an index are a violation", () => {
  const [first, second] = toHistory([
    [write("a"), done(4), 0, 1],
    [write("b"), done(4), 2, 3],
  ]);
  if (first === undefined || second === undefined) throw new Error("two operations");
  expect(checkHistory([first, { ...second, key: "/other" }]).type).toBe("violation");
  expect(checkHistory([first, { ...second, key: "/other", outcome: done(5) }]).type).toBe("linearizable");
});

test("the checker agrees with brute force on valid and on mutated histories", () => {
  let impossible = 0;
  for (let seed = 1; seed <= 4000; seed++) {
    const choices = createSeededRandom(seed);
    const options = {
      clients: 1 + choices.below(4),
      operations: 2 + choices.below(5),
      indeterminatePercent: 20,
    };
    const good = makeHistory(choices, options);
    expect(checkHistory(good).type, `seed ${seed}`).toBe("linearizable");
    const mutated = mutate(choices, good);
    const twice = new Set(mutated.flatMap(({ outcome }) => (outcome.type === "done" ? outcome.index : [])));
    if (twice.size < mutated.filter(({ outcome }) => outcome.type === "done").length) continue;
    const expected = isPossible(mutated) ? "linearizable" : "violation";
    expect(checkHistory(mutated).type, `seed ${seed}`).toBe(expected);
    if (expected === "violation") impossible++;
  }
  expect(impossible).toBeGreaterThan(1000);
});

test("the checker accepts long histories with indeterminate calls, and finds a stale read in them", () => {
  for (let seed = 1; seed <= 3; seed++) {
    const choices = createSeededRandom(seed);
    const history = makeHistory(choices, { clients: 10, operations: 1500, indeterminatePercent: 3 });
    expect(checkHistory(history).type, `seed ${seed}`).toBe("linearizable");
    const reads = history.filter(({ outcome }) => outcome.type === "read");
    const early = reads[10];
    const late = reads.at(-10);
    if (early === undefined || late === undefined) throw new Error("too few reads");
    const stale = history.map((operation) =>
      operation === late ? { ...late, outcome: early.outcome } : operation,
    );
    expect(checkHistory(stale).type, `seed ${seed}`).toBe("violation");
  }
});

test("the recorder keeps the order of calls and returns, and drops calls that were never sent", async () => {
  const recorder = new Recorder();
  let answer: (outcome: Outcome) => void = () => {};
  const slow = recorder.record("a", "/k", write("x"), () => new Promise((resolve) => (answer = resolve)));
  await recorder.record("b", "/k", READ, () => Promise.resolve(ABSENT));
  await recorder.record("b", "/k", write("y"), () => Promise.resolve(INDETERMINATE));
  await recorder.record("b", "/k", write("z"), () => Promise.resolve(undefined));
  answer(done(4));
  await slow;
  expect(recorder.history.map(({ called, returned }) => [called, returned])).toEqual([
    [1, 2],
    [3, Infinity],
    [0, 5],
  ]);
  expect(checkHistory(recorder.history).type).toBe("linearizable");
});
