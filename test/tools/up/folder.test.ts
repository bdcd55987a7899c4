import { mkdirSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { temporaryFolder } from "#test/support/temporary-folder.ts";
import { ClusterFolder } from "#tools/up/folder.ts";

test("a temporary folder that somebody else has created first is not used", () => {
  vi.stubEnv("TMPDIR", temporaryFolder());
  const folder = ClusterFolder.temporary();
  mkdirSync(folder.path);
  expect(() => folder.make()).toThrow("EEXIST");
});
