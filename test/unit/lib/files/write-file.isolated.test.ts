/** The syncs of a durable write. The crash tests cannot see them, because a killed process keeps its unsynced writes. */
import { fdatasync, fstatSync, fsync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { writeFileDurably } from "#lib/files/write-file.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

vi.mock(import("node:fs"), async (original) => {
  const fs = await original();
  return { ...fs, fsync: vi.fn<typeof fsync>(), fdatasync: vi.fn<typeof fdatasync>() };
});

test("a durable write syncs the complete file before the rename, and the directory after it", async () => {
  const folder = createTemporaryFolder();
  const path = join(folder, "file");
  const synced: object[] = [];
  vi.mocked(fsync).mockImplementation((fd, done) => {
    const { ino, size } = fstatSync(fd);
    synced.push({ ino, size, isRenamed: readdirSync(folder).includes("file") });
    done(null);
  });
  await writeFileDurably(path, 0o600, [Buffer.from("abc")]);
  expect(synced).toMatchObject([
    { ino: statSync(path).ino, size: 3, isRenamed: false },
    { ino: statSync(folder).ino, isRenamed: true },
  ]);
});

test("a write whose source fails keeps its file open until the sync in the background has ended", async () => {
  const folder = createTemporaryFolder();
  const wasOpen = Promise.withResolvers<boolean>();
  vi.mocked(fdatasync).mockImplementation((fd, done) => {
    const { ino } = fstatSync(fd);
    // This stands for a busy disk. It only gives a premature close the time to happen, so it cannot fail a correct write.
    setTimeout(() => {
      wasOpen.resolve(readdirSync(folder).some((name) => statSync(join(folder, name)).ino === ino));
      done(null);
    }, 100);
  });
  function* failAfterFirstSync(): Generator<Uint8Array> {
    yield Buffer.alloc(16 * 1024 * 1024);
    throw new Error("the connection was lost");
  }
  await expect(writeFileDurably(join(folder, "file"), 0o600, failAfterFirstSync())).rejects.toThrow("lost");
  expect(await wasOpen.promise).toBe(true);
  expect(readdirSync(folder)).toEqual([]);
});
