import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { listFilesWithSuffix } from "#lib/files/list-files-with-suffix.ts";

test("listFilesWithSuffix finds files by suffix, and returns none for a missing folder", () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-files-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const name of ["1.snap", "1.snap.db", "2.snap"]) writeFileSync(join(folder, name), "");
  expect(listFilesWithSuffix(".snap", folder).toSorted()).toEqual([
    join(folder, "1.snap"),
    join(folder, "2.snap"),
  ]);
  expect(listFilesWithSuffix(".snap", join(folder, "none"))).toEqual([]);
});
