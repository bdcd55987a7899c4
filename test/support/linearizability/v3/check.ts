/**
 * Checks a v3 history for linearizability. Every response carries its revision, so the log of changes gives the order
 * and no search is needed. Each response must match the model at its revision, and the order must respect real time.
 * Pure.
 */
import { applyTo, type Call, type Change, computeEffect, type Effect, type Stored } from "./keyspace.ts";

export type Outcome =
  | ({ readonly type: "done"; readonly revision: number } & Omit<Effect, "changes">)
  /** The call may take effect at any later time, or never. */
  | { readonly type: "unknown" };

export interface Operation {
  readonly client: string;
  readonly call: Call;
  /** A serializable read may be stale. */
  readonly isSerializable: boolean;
  readonly outcome: Outcome;
  readonly called: number;
  /** Infinity for an indeterminate operation. */
  readonly returned: number;
}

/** All changes of each revision, from 2 on, without a gap. */
export type Log = readonly (readonly Change[])[];

export const FIRST_REVISION = 2;

/** One watch, over all its connections. */
export interface Watched {
  readonly watcher: string;
  /** The start revision. */
  readonly from: number;
  readonly prefix: string;
  readonly events: readonly (Change & { readonly revision: number })[];
  /** The server has confirmed delivery up to this revision. */
  readonly until: number;
}

/**
 * Checks the operations against the log and against real time.
 * @param isUnrequested Recognizes changes that no client requested, such as a lease expiry.
 * @returns a description of the violation, if any.
 */
export function checkOperations(
  operations: readonly Operation[],
  log: Log,
  isUnrequested: (changes: readonly Change[]) => boolean = () => false,
): string | undefined {
  return checkRealTimeOrder(operations) ?? checkAgainstLog(operations, log, isUnrequested);
}

/** A call that starts after another has returned needs at least that call's revision. A write needs a higher one. */
function checkRealTimeOrder(operations: readonly Operation[]): string | undefined {
  const returns = operations
    .filter(({ outcome }) => outcome.type === "done")
    .toSorted((a, b) => a.returned - b.returned);
  let latest: Operation | undefined;
  let next = 0;
  for (const operation of operations.toSorted((a, b) => a.called - b.called)) {
    for (
      let ended = returns[next];
      ended !== undefined && ended.returned < operation.called;
      ended = returns[++next]
    )
      if (latest === undefined || getRevision(ended) > getRevision(latest)) latest = ended;
    if (latest === undefined || operation.outcome.type === "unknown") continue;
    const least = getRevision(latest) + (isWrite(operation) ? 1 : 0);
    if (!operation.isSerializable && operation.outcome.revision < least)
      return `began when another had ended that comes after it:\n${describe(latest)}\n${describe(operation)}`;
  }
  return undefined;
}

function checkAgainstLog(
  operations: readonly Operation[],
  log: Log,
  isUnrequested: (changes: readonly Change[]) => boolean,
): string | undefined {
  const done = Map.groupBy(
    operations.filter(({ outcome }) => outcome.type === "done"),
    getRevision,
  );
  const last = log.length + FIRST_REVISION - 1;
  for (const [revision, [operation]] of done)
    if (revision > last && operation !== undefined)
      return `is not in the log, which ends at ${last}:\n${describe(operation)}`;
  let indeterminate = operations.filter(({ outcome }) => outcome.type === "unknown");
  const keys = new Map<string, Stored>();
  for (let revision = FIRST_REVISION - 1; revision <= last; revision++) {
    const here = done.get(revision) ?? [];
    const changes = log[revision - FIRST_REVISION] ?? [];
    const writes = here.filter(isWrite);
    if (writes.length > 1) return `have one revision:\n${writes.map(describe).join("\n")}`;
    const [write] = writes;
    const author =
      write ??
      indeterminate.find(({ call }) => isEqual(computeEffect(keys, call, revision).changes, changes));
    if (changes.length > 0 && author === undefined && !isUnrequested(changes))
      return `revision ${revision} was made by nobody: ${JSON.stringify(changes)}`;
    if (author !== undefined && changes.length > 0) {
      const effect = computeEffect(keys, author.call, revision);
      const wrong = `revision ${revision} should be ${JSON.stringify(effect)}, and is ${JSON.stringify(changes)}`;
      if (!isEqual(effect.changes, changes)) return `${wrong}:\n${describe(author)}`;
      if (author.outcome.type === "done" && !matchesEffect(author.outcome, effect))
        return `${wrong}:\n${describe(author)}`;
      if (write === undefined) indeterminate = indeterminate.filter((operation) => operation !== author);
    }
    applyTo(keys, changes, revision);
    for (const read of here) {
      if (read === write || read.outcome.type !== "done") continue;
      const effect = computeEffect(keys, read.call, revision);
      if (effect.changes.length > 0 || !matchesEffect(read.outcome, effect))
        return `should have been answered with ${JSON.stringify(effect)}:\n${describe(read)}`;
    }
  }
  return undefined;
}

/** Checks a watch's events against the log. Returns a description of the first missing or unexpected event, if any. */
export function checkWatch({ watcher, from, prefix, events, until }: Watched, log: Log): string | undefined {
  const expected = log.flatMap((changes, at) => {
    const revision = at + FIRST_REVISION;
    if (revision < from || revision > until) return [];
    return changes.filter(({ key }) => key.startsWith(prefix)).map((change) => ({ ...change, revision }));
  });
  const received = events.filter(({ revision }) => revision <= until);
  const at = expected.findIndex((event, index) => !isEqual(event, normalizeEvent(received[index])));
  const wrong = at === -1 && received.length > expected.length ? expected.length : at;
  if (wrong === -1) return undefined;
  const was = received[wrong];
  const should = expected[wrong];
  return `${watcher} received ${JSON.stringify(was)} where it should have received ${JSON.stringify(should)} (event ${wrong} since revision ${from})`;
}

/** Normalizes the field order for `isEqual`. */
function normalizeEvent(event: Watched["events"][number] | undefined): unknown {
  if (event === undefined) return undefined;
  const { key, value, revision } = event;
  return { key, value, revision };
}

function isWrite({ outcome }: Operation): boolean {
  if (outcome.type === "unknown") return false;
  return outcome.results.some(
    (result) => result.type === "put" || (result.type === "delete" && result.count > 0),
  );
}

function getRevision({ outcome }: Operation): number {
  return outcome.type === "done" ? outcome.revision : 0;
}

function matchesEffect({ succeeded, results }: Omit<Effect, "changes">, effect: Effect): boolean {
  return succeeded === effect.succeeded && isEqual(results, effect.results);
}

function isEqual(a: unknown, b: unknown): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

function describe({ client, call, outcome, isSerializable, called, returned }: Operation): string {
  const how = isSerializable ? " serializable" : "";
  return `  [${called}..${returned}] ${client}:${how} ${JSON.stringify(call)} -> ${JSON.stringify(outcome)}`;
}
