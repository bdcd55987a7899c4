import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { diagnoseDataDir } from "#cli/doctor/diagnose-data-dir.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

test("doctor only says that a data directory does not exist if it could look", () => {
  const path = join(createTemporaryFolder(), "data");
  expect(diagnoseDataDir(path).section.seen).toContain(`${path} (does not exist yet)`);
  // Unlike a missing permission, a file in its place also stops root.
  writeFileSync(path, "");
  expect(diagnoseDataDir(path).section.seen).toBe(`${path} (not examined)`);
});
