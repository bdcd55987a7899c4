/** vitest ignores a path that matches nothing, so a renamed file would leave CI unnoticed. */
import { execFileSync } from "node:child_process";
import { matchesGlob } from "node:path";
import { expect, test } from "vitest";
import { projectFiles, ROOT, read } from "./support/files.ts";

test("every path in .ci/tests selects a test file", () => {
  const paths = read(".ci/tests").match(/^test\/.*/gm) ?? [];
  const testFiles = projectFiles.filter((file) => file.endsWith(".test.ts"));
  expect(paths).not.toEqual([]);
  expect(paths.filter((path) => !testFiles.some((file) => file.startsWith(path)))).toEqual([]);
});

test("every exclusion in .ci/tests takes effect", () => {
  const selection = read(".ci/tests").match(/^[^#\n].*/gm) ?? [];
  const args = ["node_modules/vitest/vitest.mjs", "list", "--filesOnly", ...selection];
  const listed =
    execFileSync(process.execPath, args, { cwd: ROOT, encoding: "utf8" }).match(/\S+\.test\.ts$/gm) ?? [];
  const globs = read(".ci/tests").match(/(?<=^--exclude=).*/gm) ?? [];
  expect(listed).not.toEqual([]);
  expect(listed.filter((file) => globs.some((glob) => matchesGlob(file, glob)))).toEqual([]);
});
