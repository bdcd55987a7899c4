import { basename, join } from "node:path";
import { describe, expect, test } from "vitest";
import type { Environment } from "./datadriven.ts";
import { findScripts, hasReference, OWN_SCRIPTS, REFERENCE_SCRIPTS, runFile } from "./script-files.ts";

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

  if (!hasReference) return;
  describe(`the reference's ${environment.name} scripts`, () => {
    test("are found if the folder of reference scripts exists", () =>
      expect(scripts(REFERENCE_SCRIPTS)).not.toEqual([]));
    test.each(scripts(REFERENCE_SCRIPTS))("$name", ({ file }) => {
      const { printed, expected } = collectDifferences(file);
      expect(printed).toEqual(expected);
    });
  });
}
