/** The source tree has no dead files. */
import { expect, test } from "vitest";
import { listWithImports, projectFiles } from "./support/files.ts";

const sources = projectFiles.filter((file) => /^src\/.*(?<!\.d)\.ts$/.test(file));
/** The public API, and the files that run as a process or a worker thread, which no other file imports. */
const entryPoints = sources.filter(
  (file) =>
    /^src\/(?:main|index|.*\/(?:job|check)-process|local-cluster\/relay)\.ts$/.test(file) ||
    file.endsWith("-thread.ts"),
);

test("the program or a test imports every source file: delete the others", () => {
  const tests = projectFiles.filter((file) => file.endsWith(".test.ts"));
  const reached = new Set(listWithImports([...entryPoints, ...tests]));
  expect(sources.filter((file) => !reached.has(file))).toEqual([]);
});
