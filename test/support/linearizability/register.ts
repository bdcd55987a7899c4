/**
 * A model of one v2 key as a linearizable register. Indexes are etcd's `modifiedIndex`. Pure.
 * Source: `api.md` in the docs of etcd 2.3.
 */
import { unreachable } from "#lib/assert.ts";

/** A file under the key. */
export interface Present {
  readonly value: string;
  /** 0 if the response to the write never arrived. */
  readonly index: number;
}

export interface Register {
  /** Undefined: the key is absent. */
  readonly file: Present | undefined;
  /** The last index known to have changed the key: every later change has a higher one. */
  readonly floor: number;
}

export const ABSENT: Register = { file: undefined, floor: 0 };

export type Call =
  | { readonly type: "read" }
  | { readonly type: "write"; readonly value: string }
  /** PUT with `prevExist=false`. */
  | { readonly type: "create"; readonly value: string }
  | { readonly type: "delete" }
  /** PUT with `prevValue`, `prevIndex` or both. */
  | {
      readonly type: "compareAndSwap";
      readonly prevValue: string | undefined;
      readonly prevIndex: number | undefined;
      readonly value: string;
    };

export type Outcome =
  | { readonly type: "read"; readonly value: string; readonly index: number }
  /** Key not found. */
  | { readonly type: "absent" }
  /** The change was made, and has this index. */
  | { readonly type: "done"; readonly index: number }
  /** The comparison failed or the key exists. The fields are the current state, if the response reports it. */
  | {
      readonly type: "refused";
      readonly value: string | undefined;
      readonly index: number | undefined;
    }
  /** The call timed out, or failed in a way that leaves its effect unknown. */
  | { readonly type: "unknown" };

/** Applies a call. Returns the register afterwards, or undefined if this outcome is impossible. */
export function step(register: Register, call: Call, outcome: Outcome): Register | undefined {
  switch (outcome.type) {
    case "read":
      return call.type === "read" ? applyObservation(register, outcome.value, outcome.index) : undefined;
    case "absent":
      // A create or a plain write cannot fail because the key is absent.
      return register.file === undefined && call.type !== "create" && call.type !== "write"
        ? register
        : undefined;
    case "refused":
      return applyRejection(register, call, outcome.value, outcome.index);
    case "done":
      return outcome.index > register.floor ? applyChange(register, call, outcome.index) : undefined;
    case "unknown":
      return applyChange(register, call, 0);
    default:
      return unreachable(outcome);
  }
}

/** Applies a call that succeeded at `index`. Returns undefined if the call would have changed nothing. */
function applyChange(register: Register, call: Call, index: number): Register | undefined {
  const { file } = register;
  const floor = Math.max(register.floor, index);
  switch (call.type) {
    case "read":
      return undefined;
    case "write":
      return { file: { value: call.value, index }, floor };
    case "create":
      return file === undefined ? { file: { value: call.value, index }, floor } : undefined;
    case "delete":
      return file === undefined ? undefined : { file: undefined, floor };
    case "compareAndSwap": {
      const { prevValue, prevIndex, value } = call;
      if (file === undefined || (prevValue !== undefined && file.value !== prevValue)) return undefined;
      if (prevIndex === undefined) return { file: { value, index }, floor };
      const before = applyObservation(register, file.value, prevIndex);
      if (before === undefined || (index > 0 && index <= before.floor)) return undefined;
      return { file: { value, index }, floor: Math.max(before.floor, index) };
    }
    default:
      return unreachable(call);
  }
}

function applyRejection(
  register: Register,
  call: Call,
  value: string | undefined,
  index: number | undefined,
): Register | undefined {
  const { file } = register;
  if (file === undefined || (call.type !== "create" && call.type !== "compareAndSwap")) return undefined;
  const after = applyObservation(register, value ?? file.value, index ?? file.index);
  if (after?.file === undefined || call.type === "create") return after;
  const { prevValue, prevIndex } = call;
  const differs =
    (prevValue !== undefined && prevValue !== after.file.value) ||
    // An unknown index may differ.
    (prevIndex !== undefined && prevIndex !== after.file.index);
  return differs ? after : undefined;
}

/** Applies an observation of the value and index, which resolves an unknown index. */
function applyObservation(register: Register, value: string, index: number): Register | undefined {
  const { file, floor } = register;
  if (file?.value !== value) return undefined;
  if (file.index === index) return register;
  return file.index === 0 && index > floor ? { file: { value, index }, floor: index } : undefined;
}

export function describeRegister({ file }: Register): string {
  return file === undefined ? "absent" : `${JSON.stringify(file.value)} at ${file.index || "?"}`;
}

export function describeCall(call: Call): string {
  switch (call.type) {
    case "read":
    case "delete":
      return call.type;
    case "write":
    case "create":
      return `${call.type} ${JSON.stringify(call.value)}`;
    case "compareAndSwap": {
      const { prevValue, prevIndex, value } = call;
      const wanted = [
        ...(prevValue === undefined ? [] : [JSON.stringify(prevValue)]),
        ...(prevIndex === undefined ? [] : [`index ${prevIndex}`]),
      ];
      return `swap ${wanted.join(" and ")} for ${JSON.stringify(value)}`;
    }
    default:
      return unreachable(call);
  }
}

export function describeOutcome(outcome: Outcome): string {
  switch (outcome.type) {
    case "read":
      return `${JSON.stringify(outcome.value)} at ${outcome.index}`;
    case "absent":
      return "absent";
    case "done":
      return `done at ${outcome.index}`;
    case "refused": {
      const { value, index } = outcome;
      if (value === undefined && index === undefined) return "refused";
      return `refused: there is ${value === undefined ? "" : JSON.stringify(value)}${index === undefined ? "" : ` at ${index}`}`;
    }
    case "unknown":
      return "no answer";
    default:
      return unreachable(outcome);
  }
}
