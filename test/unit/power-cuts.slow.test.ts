/** Power cuts on a model of a disk. test/e2e/power-cuts runs most of these tests on a real file system too. */

import { renameSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import workerThreads from "node:worker_threads";
import { expect, onTestFinished, test, vi } from "vitest";
import { readDatabases } from "#etcd-core/data-dir/has-member-data.ts";
import { getGenerationPath } from "#etcd-core/storage/generations.ts";
import { convertBbolt } from "#etcd-core/storage/import-bbolt.ts";
import { openBackend } from "#etcd-core/storage/open-backend.ts";
import type { SqliteBackend } from "#etcd-core/storage/sqlite/sqlite-backend.ts";
import { configureWriter, createFile, openFile } from "#etcd-core/storage/sqlite/sqlite-file.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { describeDurableFiles } from "#test/support/power-cuts/durable-files.ts";
import { expectDurable } from "#test/support/power-cuts/expect-durable.ts";
import { openModelDisk } from "#test/support/power-cuts/model-disk.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { fill, writeBbolt } from "./etcd-core/storage/support/files.ts";

// A separate log takes the same steps as a log in its default place, and a few more.
describeDurableFiles((_context, loss) => openModelDisk(loss), ["log/wal"]);

/** The model sees only this thread, which does the writer's work if no other can be started. */
function preventThreads(): void {
  const spy = vi.spyOn(workerThreads, "Worker").mockThrow(new Error("no more threads"));
  syncBuiltinESMExports();
  onTestFinished(() => {
    spy.mockRestore();
    syncBuiltinESMExports();
  });
}

test("a new database survives a power cut at the index that it has called durable", async () => {
  preventThreads();
  const disk = openModelDisk("everything");
  const open = (root: string): Promise<SqliteBackend> => {
    const folder = join(root, "snap");
    makeDirectory(folder);
    return openBackend({ folder, logger: silentLogger }, { isNew: false, snapshotIndex: 0 });
  };
  const write = async (): Promise<void> => {
    const backend = await open(disk.folder);
    onTestFinished(() => backend.close());
    backend.setConsistentIndex(7, 1);
    expect(await backend.makeDurable()).toBe(7);
  };
  await expectDurable(disk, {
    before: 0,
    changes: [{ make: write, after: 7 }],
    async restart(copy) {
      const backend = await open(copy);
      await backend.close();
      return backend.consistentIndex;
    },
  });
});

test("a database that was converted from etcd's is durable before it gets its name", async () => {
  const from = join(createTemporaryFolder(), "db");
  await writeBbolt(from, fill(3, 7));
  const disk = openModelDisk("contents");
  const convert = async (): Promise<void> => {
    await convertBbolt({ from, to: join(disk.folder, "unfinished") });
    renameSync(join(disk.folder, "unfinished"), getGenerationPath(disk.folder, 1));
  };
  await expectDurable(disk, {
    before: [],
    changes: [{ make: convert, after: [7] }],
    restart: (copy) => readDatabases(copy).map(({ consistentIndex }) => consistentIndex),
  });
});

// The model cannot see the syncs of a checkpoint, so this only checks the setting that asks for them.
test("SQLite syncs the node's database at a checkpoint", () => {
  const path = join(createTemporaryFolder(), "v3.sqlite");
  createFile(path);
  const db = openFile(path, "write");
  onTestFinished(() => void db.close());
  configureWriter(db, false);
  expect(db.pragma("synchronous", { simple: true })).toBeGreaterThan(0);
});
