/** Finds and runs script files. */

import { existsSync, globSync, readFileSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { shouldRewriteExpectations } from "#test/support/rewrite-expectations.ts";
import { type Environment, type Run, runScript } from "./datadriven.ts";

const ROOT = join(import.meta.dirname, "../../../..");

/** Our own scripts, a folder for each environment. */
export const OWN_SCRIPTS = join(import.meta.dirname, "../scripts");

/** The scripts of etcd-io/raft, in folders with the same names. They are optional, and lie outside the repository. */
export const REFERENCE_SCRIPTS = join(ROOT, "../shared/raft-testdata");

/** The message that is shown instead if the reference scripts are missing. */
export const REFERENCE_ABSENT =
  "the reference's scripts (../shared/raft-testdata) are absent: ours alone run";

export const hasReference = existsSync(REFERENCE_SCRIPTS);

/** All scripts in a folder and below, in order. */
export function findScripts(folder: string): string[] {
  return globSync("**/*.txt", { cwd: folder })
    .toSorted()
    .map((file) => join(folder, file));
}

/**
 * Runs a file. With TEST_REWRITE_EXPECTATIONS=true, one of our own scripts is rewritten with its actual output. Only commit changes that you
 * can explain.
 */
export function runFile(file: string, environments: readonly Environment[]): Run {
  const text = readFileSync(file, "utf8");
  const run = runScript(relative(ROOT, file), text, environments);
  const isOwn = !relative(OWN_SCRIPTS, file).startsWith("..");
  if (!shouldRewriteExpectations() || !isOwn || run.text === text) return run;
  writeFileSync(file, run.text);
  return { text: run.text, differences: [] };
}
