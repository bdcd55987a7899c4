/** Generates random linearizable histories, and mutations of them. */
import { unreachable } from "#lib/assert.ts";
import type { Operation } from "./history.ts";
import type { Call, Outcome, Present } from "./register.ts";

export interface Choices {
  /** A whole number from 0 to below `limit`. */
  below(limit: number): number;
}

interface InFlight {
  readonly client: string;
  readonly call: Call;
  readonly called: number;
  outcome: Outcome | undefined;
  readonly isIndeterminate: boolean;
}

/**
 * Generates a valid history. Clients take turns at random, and each call takes effect on a single register between its
 * start and its return.
 */
export function makeHistory(
  choices: Choices,
  options: { readonly clients: number; readonly operations: number; readonly indeterminatePercent: number },
): Operation[] {
  const { clients, operations, indeterminatePercent } = options;
  const history: Operation[] = [];
  const inFlight: (InFlight | undefined)[] = Array.from({ length: clients }, () => undefined);
  let file: Present | undefined;
  let index = 3;
  let clock = 0;
  let begun = 0;
  const execute = (call: Call): Outcome => {
    if (call.type === "read") return file === undefined ? { type: "absent" } : { type: "read", ...file };
    if (call.type === "create" && file !== undefined)
      return { type: "refused", value: undefined, index: undefined };
    if ((call.type === "compareAndSwap" || call.type === "delete") && file === undefined)
      return { type: "absent" };
    if (call.type === "compareAndSwap" && file !== undefined) {
      const { prevValue, prevIndex } = call;
      if ((prevValue ?? file.value) !== file.value || (prevIndex ?? file.index) !== file.index)
        return {
          type: "refused",
          value: prevValue === undefined ? undefined : file.value,
          index: prevIndex === undefined ? undefined : file.index,
        };
    }
    // Writes to other keys also use up indexes.
    index += 1 + choices.below(3);
    file = call.type === "delete" ? undefined : { value: call.value, index };
    return { type: "done", index };
  };
  const anyCall = (): Call => {
    const value = `v${begun}`;
    const known = file ?? { value: "v0", index: 4 };
    switch (choices.below(8)) {
      case 0:
        return { type: "delete" };
      case 1:
        return { type: "create", value };
      case 2:
        return { type: "write", value };
      case 3:
        return { type: "compareAndSwap", prevValue: known.value, prevIndex: undefined, value };
      case 4:
        return { type: "compareAndSwap", prevValue: undefined, prevIndex: known.index, value };
      case 5:
        return { type: "compareAndSwap", prevValue: `v${choices.below(begun + 1)}`, prevIndex: 4, value };
      default:
        return { type: "read" };
    }
  };
  while (begun < operations || inFlight.some((one) => one !== undefined)) {
    const at = choices.below(clients);
    const one = inFlight[at];
    if (one === undefined) {
      if (begun >= operations) continue;
      begun++;
      const isIndeterminate = choices.below(100) < indeterminatePercent;
      inFlight[at] = {
        client: `c${at}`,
        call: anyCall(),
        called: clock++,
        outcome: undefined,
        isIndeterminate,
      };
    } else if (one.outcome === undefined) {
      // An indeterminate call may be lost before it takes effect.
      one.outcome = one.isIndeterminate && choices.below(2) === 0 ? { type: "unknown" } : execute(one.call);
    } else {
      const { client, call, called, isIndeterminate } = one;
      const outcome: Outcome = isIndeterminate ? { type: "unknown" } : one.outcome;
      history.push({
        client,
        key: "/k",
        call,
        outcome,
        called,
        returned: isIndeterminate ? Infinity : clock++,
      });
      inFlight[at] = undefined;
    }
  }
  return history;
}

/** Changes one outcome. The result may still be linearizable. */
export function mutate(choices: Choices, history: readonly Operation[]): Operation[] {
  const at = choices.below(history.length);
  const other = history[choices.below(history.length)]?.outcome;
  return history.map((operation, index) => {
    if (index !== at) return operation;
    const outcome = mutateOutcome(choices, operation, other);
    const returned = Math.min(operation.returned, operation.called + 0.5);
    return { ...operation, outcome, ...(operation.returned === Infinity ? { returned } : {}) };
  });
}

function mutateOutcome(choices: Choices, { call, outcome }: Operation, other: Outcome | undefined): Outcome {
  switch (outcome.type) {
    case "read":
    case "refused":
      if (other?.type !== "read") return { type: "absent" };
      return { ...outcome, value: other.value, index: other.index };
    case "absent":
      if (call.type === "read") return { type: "read", value: "v1", index: 4 };
      if (call.type === "delete") return { type: "done", index: 5 };
      return { type: "refused", value: undefined, index: undefined };
    case "done":
      return { type: "done", index: outcome.index + choices.below(7) - 3 };
    case "unknown":
      return { type: "done", index: 4 + choices.below(20) };
    default:
      return unreachable(outcome);
  }
}
