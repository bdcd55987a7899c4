/**
 * Searches for a sequential order in which each operation takes effect between its call and its return, with its
 * recorded outcome. Pure. The algorithm is Wing and Gong's (1993), with the memoization of Lowe (2017, "Testing for
 * linearizability"), as in Porcupine. We add ranks, and use as few indeterminate operations as possible.
 */
import { Remaining, type Timed } from "./remaining.ts";

export interface Model<S, O extends Timed> {
  readonly initial: S;
  /** Applies an operation. Returns the next state, or undefined if the operation's outcome is impossible. */
  step(state: S, operation: O): S | undefined;
  /** Returns a key that identifies the state. */
  getKey(state: S): string;
  /** If two completed operations have ranks, the model must never allow the higher rank first. */
  getRank(operation: O): number | undefined;
}

/** The longest valid prefix that the search found. */
export interface Deepest<S, O> {
  /** The operations of the prefix, in order. */
  readonly before: readonly O[];
  readonly state: S;
  /** The candidates that their times, their ranks or the model ruled out. The lowest-ranked operation is included. */
  readonly stuck: readonly O[];
}

export type Search<S, O> =
  | { readonly type: "linearizable" }
  | { readonly type: "violation"; readonly deepest: Deepest<S, O> }
  /** The search reached its step limit. */
  | { readonly type: "undecided"; readonly deepest: Deepest<S, O> };

interface Frame<S> {
  readonly state: S;
  /** The operation that led here; -1 for the first. */
  readonly by: number;
  readonly candidates: readonly number[];
  next: number;
}

/**
 * Searches for a valid order of the operations.
 * @param stepsMax How many operations may be tried.
 */
export function linearize<S, O extends Timed>(
  model: Model<S, O>,
  operations: readonly O[],
  stepsMax: number,
): Search<S, O> {
  const sorted = operations.toSorted((a, b) => a.called - b.called);
  const remaining = new Remaining(sorted, (operation) => model.getRank(operation));
  const tried = new Tried();
  const stack: Frame<S>[] = [];
  let report: Deepest<S, O> | undefined;
  const enter = (state: S, by: number): void => {
    const candidates = remaining.listCandidates();
    stack.push({ state, by, candidates, next: 0 });
    if (report !== undefined && stack.length - 1 <= report.before.length) return;
    const withLowest = [...new Set([...candidates, ...remaining.lowest()])];
    const named = (indexes: readonly number[]): O[] => indexes.flatMap((at) => sorted[at] ?? []);
    report = { before: named(stack.slice(1).map((frame) => frame.by)), state, stuck: named(withLowest) };
  };
  /** Whether the previous operation is indeterminate and this one reaches the same state without it. */
  const isRedundant = (operation: O, state: S): boolean => {
    const [before, frame] = stack.slice(-2);
    if (before === undefined || frame === undefined || !remaining.isIndeterminate(frame.by)) return false;
    const without = model.step(before.state, operation);
    return without !== undefined && model.getKey(without) === model.getKey(state);
  };

  enter(model.initial, -1);
  for (let steps = 0; ;) {
    if (remaining.isDone) return { type: "linearizable" };
    const frame = stack.at(-1);
    if (frame === undefined || report === undefined) break;
    const candidate = frame.candidates[frame.next++];
    const operation = candidate === undefined ? undefined : sorted[candidate];
    if (candidate === undefined || operation === undefined) {
      stack.pop();
      if (stack.length > 0) remaining.putBack(frame.by);
      continue;
    }
    if (!remaining.isInRank(candidate)) continue;
    if (++steps > stepsMax) return { type: "undecided", deepest: report };
    const state = model.step(frame.state, operation);
    if (state === undefined || isRedundant(operation, state)) continue;
    remaining.take(candidate);
    if (tried.add(remaining, model.getKey(state))) enter(state, candidate);
    else remaining.putBack(candidate);
  }
  if (report === undefined) throw new RangeError("a search without a first step");
  return { type: "violation", deepest: report };
}

/** The visited configurations. One that failed also fails with fewer indeterminate operations left. */
class Tried {
  /** Bit sets of the indeterminate operations taken, keyed by the completed operations taken and the state. */
  readonly #indeterminate = new Map<string, bigint[]>();

  /** Records a configuration. Returns false if an earlier configuration covers it. */
  add<O extends Timed>(remaining: Remaining<O>, state: string): boolean {
    const key = `${remaining.key()} ${state}`;
    const { takenIndeterminate } = remaining;
    const sets = this.#indeterminate.get(key) ?? [];
    if (sets.some((set) => (set & takenIndeterminate) === set)) return false;
    this.#indeterminate.set(key, [
      ...sets.filter((set) => (set & takenIndeterminate) !== takenIndeterminate),
      takenIndeterminate,
    ]);
    return true;
  }
}
