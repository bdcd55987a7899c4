/** vitest ignores a path that matches nothing, so a renamed file would leave CI unnoticed. */
import { expect, test } from "vitest";
import { projectFiles, read } from "./support/files.ts";

test("every path in .ci/tests selects a test file", () => {
  const paths = read(".ci/tests").match(/^test\/.*/gm) ?? [];
  const testFiles = projectFiles.filter((file) => file.endsWith(".test.ts"));
  expect(paths).not.toEqual([]);
  expect(paths.filter((path) => !testFiles.some((file) => file.startsWith(path)))).toEqual([]);
});
