/**
 * `node scripts/raft-scripts.ts FOLDER`: runs every *.txt script below FOLDER and prints `N passed, N failed`. By default,
 * it runs our own scripts and those of etcd-io/raft in TEST_RAFT_SCRIPTS.
 */
import { existsSync } from "node:fs";
import { relative, resolve } from "node:path";
import type { Difference } from "#test/unit/raft/support/datadriven.ts";
import { ENVIRONMENTS } from "#test/unit/raft/support/environments.ts";
import { findScripts, OWN_SCRIPTS, referenceScripts, runFile } from "#test/unit/raft/support/script-files.ts";

const print = (text: string): void => void process.stdout.write(`${text}\n`);

/** Describes the first line that differs. */
function describeDifference({ directive, expected, actual }: Difference): string {
  const wanted = expected.split("\n");
  const printed = actual.split("\n");
  const at = printed.findIndex((line, i) => line !== wanted[i]);
  const line = at === -1 ? printed.length : at;
  const showLine = (lines: readonly string[]): string => lines[line] ?? "(end of output)";
  return (
    `  ${directive.position}: ${directive.command}: output line ${line + 1}\n` +
    `    expected: ${showLine(wanted)}\n    printed:  ${showLine(printed)}`
  );
}

function listFailures(file: string): string[] {
  try {
    return runFile(file, ENVIRONMENTS).differences.map(describeDifference);
  } catch (error) {
    return [`  ${error instanceof Error ? error.message : String(error)}`];
  }
}

function listDefaultFolders(): string[] {
  if (referenceScripts.type === "found") return [OWN_SCRIPTS, referenceScripts.value];
  print(referenceScripts.reason);
  return [OWN_SCRIPTS];
}

const given = process.argv.slice(2);
const folders = given.length === 0 ? listDefaultFolders() : given.map((folder) => resolve(folder));
const absent = folders.filter((folder) => !existsSync(folder));
for (const folder of absent) process.stderr.write(`raft-scripts: there is no folder ${folder}\n`);

let passed = 0;
let failed = 0;
for (const file of folders.flatMap(findScripts)) {
  const failures = listFailures(file);
  if (failures.length === 0) passed++;
  else failed++;
  print(
    [`${failures.length === 0 ? "ok  " : "FAIL"} ${relative(process.cwd(), file)}`, ...failures].join("\n"),
  );
}
print(`${passed} passed, ${failed} failed`);
process.exitCode = failed > 0 || passed === 0 || absent.length > 0 ? 1 : 0;
