/** The versions of quorate that a run measures: this checkout, and the one of `--baseline`. */
import { join } from "node:path";
import { EnvironmentError } from "#lib/errors.ts";
import { captureOutput } from "../processes.ts";
import { BASELINE_SUFFIX } from "../report.ts";
import type { Run } from "../run.ts";

/** A version of quorate that a run measures. */
export interface Checkout {
  /** The name in the report. */
  readonly name: string;
  /** Keeps this version's data folders apart from the other's. */
  readonly key: string;
  readonly program: string;
}

export const THIS_CHECKOUT: Checkout = {
  name: "quorate",
  key: "quorate",
  program: join(import.meta.dirname, "../../bin/quorate"),
};

/** Returns the checkout of `--baseline`, if there is one. Its first command also installs its dependencies. */
export function findBaseline({ baseline }: Run): Checkout | undefined {
  if (baseline === undefined) return undefined;
  const program = join(baseline, "bin/quorate");
  const version = /^quorate \S+/m.exec(captureOutput(program, ["--version"]))?.[0];
  if (version === undefined)
    throw new EnvironmentError("benchmark_failed", `--baseline ${baseline}: ${program} does not run`);
  return { name: version + BASELINE_SUFFIX, key: "baseline", program };
}
