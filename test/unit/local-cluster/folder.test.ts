import { mkdirSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { ClusterFolder } from "#local-cluster/folder.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

test("a temporary folder that somebody else has created first is not used", () => {
  vi.stubEnv("TMPDIR", createTemporaryFolder());
  const folder = ClusterFolder.temporary();
  mkdirSync(folder.path);
  expect(() => folder.make()).toThrow("EEXIST");
});
