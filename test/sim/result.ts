/** The result of one seed, in any simulator. */

import { InvariantError } from "#lib/errors.ts";
import { Violation } from "./violation.ts";

export interface SimFailure {
  /** Name of the checker, or `invariant` for an assertion of the core. */
  readonly checker: string;
  readonly message: string;
  readonly stack: string;
}

/** The result of one run. `S` is the type of the names of the counted states. */
export interface SimResult<S extends string> {
  readonly seed: number;
  readonly steps: number;
  /** A hash of all events, which is equal for identical runs. */
  readonly hash: string;
  readonly failure: SimFailure | undefined;
  readonly faults: Readonly<Record<string, number>>;
  readonly states: Readonly<Record<S, number>>;
  /** How many records the disks lost, and how many survived although an earlier record was lost. */
  readonly torn?: { readonly lost: number; readonly reordered: number };
  /** The ticks from the end of the faults until all members agreed, or 0 for a run that failed. */
  readonly restTicks: number;
  /** Whether the group legitimately cannot converge (see `World.isStranded`). */
  readonly isStranded?: boolean;
  /** The last events as text, if requested. */
  readonly lines: readonly string[];
}

/** Treats any exception as a failure, since a buggy core may throw anything. */
export function toFailure(error: unknown): SimFailure {
  if (!(error instanceof Error)) return { checker: "crash", message: String(error), stack: "" };
  const { message, stack = "" } = error;
  if (error instanceof Violation) return { checker: error.checker, message, stack };
  return { checker: error instanceof InvariantError ? "invariant" : "crash", message, stack };
}
