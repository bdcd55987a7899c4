/** Finds and runs script files. */

import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import type { Found } from "#test/support/lab/binaries.ts";
import { shouldRewriteExpectations } from "#test/support/rewrite-expectations.ts";
import { type Environment, type Run, runScript } from "./datadriven.ts";

const ROOT = join(import.meta.dirname, "../../../..");

/** Our own scripts, a folder for each environment. */
export const OWN_SCRIPTS = join(import.meta.dirname, "../scripts");

const REFERENCE_FOLDER = process.env["TEST_RAFT_SCRIPTS"] ?? "";

/** The scripts of etcd-io/raft, in folders with the same names. They are optional, and lie outside the repository. */
export const referenceScripts: Found<string> =
  REFERENCE_FOLDER === ""
    ? {
        type: "missing",
        reason:
          "the scripts of etcd-io/raft are left out; set TEST_RAFT_SCRIPTS to their folder (see src/raft/README.md)",
        isOptional: true,
      }
    : { type: "found", value: resolve(REFERENCE_FOLDER) };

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
