import { join } from "node:path";
import { expect, test } from "vitest";
import { listSharedDisks } from "#agent/backup/save-snapshot.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

test("a backup counts every copy on the member's disks, even if its directory does not exist yet", () => {
  const dataDir = createTemporaryFolder();
  const list = (location: string, walDir = "") =>
    listSharedDisks({ dataDir, walDir }, join(dataDir, "agent/snapshot.db"), location);
  expect(list(join(createTemporaryFolder(), "new/folder"))).toEqual([{ folder: dataDir, copies: 2 }]);
  expect(list("s3://bucket")).toEqual([{ folder: dataDir, copies: 1 }]);
  expect(list("/dev/backups")).toEqual([{ folder: dataDir, copies: 1 }]);
  expect(list("/dev/backups", "/dev/wal")).toEqual([
    { folder: "/dev", copies: 1 },
    { folder: dataDir, copies: 1 },
  ]);
});
