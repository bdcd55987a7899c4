/** Checks a history of concurrent v2 operations for linearizability. Pure. */
import { linearize, type Model, type Search } from "./linearize.ts";
import {
  ABSENT,
  type Call,
  describeCall,
  describeOutcome,
  describeRegister,
  type Outcome,
  type Register,
  step,
} from "./register.ts";
import type { Timed } from "./remaining.ts";

export interface Operation extends Timed {
  readonly client: string;
  readonly key: string;
  readonly call: Call;
  readonly outcome: Outcome;
}

export type Verdict =
  | { readonly type: "linearizable"; readonly operations: number }
  | { readonly type: "violation" | "undecided"; readonly text: string };

/** The search limit for one key. A valid history needs about one step for each operation. */
const STEPS_MAX = 2_000_000;
/** The number of operations that a report shows before the violation. */
const SHOWN = 12;

const MODEL: Model<Register, Operation> = {
  initial: ABSENT,
  step: (register, { call, outcome }) => step(register, call, outcome),
  // Indexes increase with each change, and a read returns the index of the last change.
  getRank: ({ outcome }) => ("index" in outcome ? outcome.index : undefined),
  getKey: ({ file, floor }) => (file === undefined ? `${floor}` : `${floor} ${file.index} ${file.value}`),
};

/** Checks each key of a history, assuming that every key is absent at first. */
export function checkHistory(history: readonly Operation[], stepsMax = STEPS_MAX): Verdict {
  const twice = findDuplicateIndex(history);
  if (twice !== undefined) return { type: "violation", text: twice };
  const keys = Map.groupBy(history, ({ key }) => key);
  for (const [key, operations] of keys) {
    const search = searchKey(operations, stepsMax);
    if (search.type === "linearizable") continue;
    return { type: search.type, text: describe(key, operations.length, search) };
  }
  return { type: "linearizable", operations: history.length };
}

function searchKey(operations: readonly Operation[], stepsMax: number): Search<Register, Operation> {
  // n indeterminate operations give 2^n cases. Usually only those with an observed value matter.
  const likely = linearize(MODEL, withoutUnseen(operations), stepsMax);
  return likely.type === "linearizable"
    ? likely
    : linearize(MODEL, dropUnansweredReads(operations), stepsMax);
}

/** Drops unanswered reads, which constrain nothing. */
function dropUnansweredReads(operations: readonly Operation[]): Operation[] {
  return operations.filter(({ call, outcome }) => outcome.type !== "unknown" || call.type !== "read");
}

function withoutUnseen(operations: readonly Operation[]): Operation[] {
  const seen = new Set<string>();
  for (const { call, outcome } of operations) {
    if (outcome.type === "read" || outcome.type === "refused") seen.add(outcome.value ?? "");
    if (call.type === "compareAndSwap" && call.prevValue !== undefined) seen.add(call.prevValue);
  }
  return dropUnansweredReads(operations).filter(
    ({ call, outcome }) => outcome.type !== "unknown" || !("value" in call) || seen.has(call.value),
  );
}

/** The index counts the changes of the whole store, so a duplicate means that the store has forked. */
function findDuplicateIndex(history: readonly Operation[]): string | undefined {
  const givenTo = new Map<number, Operation>();
  for (const operation of history) {
    if (operation.outcome.type !== "done") continue;
    const { index } = operation.outcome;
    const other = givenTo.get(index);
    if (other !== undefined)
      return `two changes have the index ${index}:\n${formatOperation(other)}\n${formatOperation(operation)}`;
    givenTo.set(index, operation);
  }
  return undefined;
}

function describe(
  key: string,
  operations: number,
  search: Exclude<Search<Register, Operation>, { type: "linearizable" }>,
): string {
  const { before, state, stuck } = search.deepest;
  const verdict =
    search.type === "violation"
      ? "cannot have happened with one copy of it"
      : "was not decided within the limit";
  return [
    `what was seen of ${key} ${verdict}`,
    `an order was found for ${before.length} of ${operations}, of which the last are`,
    ...before.slice(-SHOWN).map(formatOperation),
    `after which the key is ${describeRegister(state)}, and none of these fits next`,
    ...stuck.map(formatOperation),
  ].join("\n");
}

function formatOperation({ client, key, call, outcome, called, returned }: Operation): string {
  return `  [${called}..${returned}] ${client}: ${describeCall(call)} ${key} -> ${describeOutcome(outcome)}`;
}
