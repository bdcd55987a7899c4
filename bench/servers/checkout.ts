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

/** Loads a checkout's built library. */
export async function importApi({ program }: Pick<Checkout, "program">): Promise<typeof import("#index")> {
  return (await import(join(program, "../../dist/index.js"))) as typeof import("#index");
}

/** Returns this checkout, followed by the baseline if there is one. */
export function listCheckouts(run: Run): readonly Checkout[] {
  const baseline = findBaseline(run);
  return baseline === undefined ? [THIS_CHECKOUT] : [THIS_CHECKOUT, baseline];
}

/**
 * Returns the checkout of `--baseline`, if there is one. Its first command also installs its dependencies.
 * @throws EnvironmentError if the checkout does not run.
 */
export function findBaseline({ baseline }: Pick<Run, "baseline">): Checkout | undefined {
  if (baseline === undefined) return undefined;
  const program = join(baseline, "bin/quorate");
  const version = /^quorate \S+/m.exec(captureOutput(program, ["--version"]))?.[0];
  if (version === undefined)
    throw new EnvironmentError("benchmark_failed", `--baseline ${baseline}: ${program} does not run`);
  return { name: version + BASELINE_SUFFIX, key: "baseline", program };
}
