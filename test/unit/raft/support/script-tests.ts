import { basename, join } from "node:path";
import { describe, expect, test } from "vitest";
import type { Environment } from "./datadriven.ts";
import { findScripts, OWN_SCRIPTS, referenceScripts, runFile } from "./script-files.ts";

/** Declares a test for each script of this environment, both our own and those of etcd-io/raft. */
export function testScripts(environment: Environment): void {
  const scripts = (folder: string): { name: string; file: string }[] =>
    findScripts(join(folder, environment.name)).map((file) => ({ name: basename(file), file }));

  /** The commands whose output differs, each with its position. The lists are empty if none does. */
  const collectDifferences = (file: string): { printed: object[]; expected: object[] } => {
    const { differences } = runFile(file, [environment]);
    const lines = (side: "actual" | "expected"): object[] =>
      differences.map((each) => ({ at: each.directive.position, output: each[side].split("\n") }));
    return { printed: lines("actual"), expected: lines("expected") };
  };

  describe(`our ${environment.name} scripts`, () => {
    test.each(scripts(OWN_SCRIPTS))("$name", ({ file }) => {
      const { printed, expected } = collectDifferences(file);
      expect(printed).toEqual(expected);
    });
  });

  // `npm test` skips nothing on an ordinary machine, so it is raft-scripts.slow.test.ts that reports their absence.
  if (referenceScripts.type === "missing") return;
  const references = scripts(referenceScripts.value);
  describe(`the reference's ${environment.name} scripts`, () => {
    test("are found in TEST_RAFT_SCRIPTS", () => expect(references).not.toEqual([]));
    test.each(references)("$name", ({ file }) => {
      const { printed, expected } = collectDifferences(file);
      expect(printed).toEqual(expected);
    });
  });
}
