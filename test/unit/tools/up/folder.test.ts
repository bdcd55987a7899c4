import { mkdirSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { ClusterFolder } from "#tools/up/folder.ts";

test("a temporary folder that somebody else has created first is not used", () => {
  vi.stubEnv("TMPDIR", createTemporaryFolder());
  const folder = ClusterFolder.temporary();
  mkdirSync(folder.path);
  expect(() => folder.make()).toThrow("EEXIST");
});
