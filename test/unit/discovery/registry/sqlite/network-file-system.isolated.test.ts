/**
 * The registry on a file system that behaves like an SMB share. Sources: mount.cifs(8), "File and directory ownership and
 * permissions", and https://sqlite.org/wal.html#noshm.
 */

import * as fs from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { openBackupSocket } from "#discovery/registry/sqlite/backup-socket.ts";
import { openSqliteRegistry } from "#discovery/registry/sqlite/open-sqlite.ts";
import { backUpSqlite, finishBackup } from "#discovery/registry/sqlite/sqlite-backup.ts";
import { createLogger, silentLogger } from "#lib/log/logger.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

vi.mock("node:fs", async (load) => {
  const real = await load<typeof fs>();
  return {
    ...real,
    chmodSync: vi.fn<typeof fs.chmodSync>(real.chmodSync),
    statfsSync: vi.fn<typeof fs.statfsSync>(real.statfsSync),
  };
});

function denyChmod(): never {
  throw Object.assign(new Error("operation not permitted"), { code: "EPERM" });
}

const createPath = (): string => join(createTemporaryFolder(), "registry.db");

test("a registry whose permissions cannot be changed opens, and the log says that others can read it", async () => {
  const path = createPath();
  fs.writeFileSync(path, "");
  fs.chmodSync(path, 0o777);
  vi.mocked(fs.chmodSync).mockImplementationOnce(denyChmod);
  const lines: string[] = [];
  await (
    await openSqliteRegistry(
      path,
      createLogger("warn", (line) => lines.push(line)),
    )
  ).close();
  expect(lines.join()).toContain("cannot be restricted");
});

test("a running service can be backed up although its socket's permissions cannot be changed", async () => {
  const path = createPath();
  const registry = await openSqliteRegistry(path);
  onTestFinished(() => registry.close());
  vi.mocked(fs.chmodSync).mockImplementationOnce(denyChmod);
  const socket = await openBackupSocket(registry, path, silentLogger);
  onTestFinished(() => socket.close());
  expect(await backUpSqlite(path, createPath())).toEqual({ clusters: 0, members: 0 });
});

test.for([
  ["an SMB share", 0xfe534d42, "writable"],
  ["ext4", 0xef53, "registry_replaced"],
] as const)("a modification time that changes after the write, on %s", async ([, type, expected]) => {
  const path = createPath();
  const stats = fs.statfsSync(join(path, ".."));
  vi.mocked(fs.statfsSync).mockReturnValue(Object.assign(stats, { type }));
  const registry = await openSqliteRegistry(path);
  onTestFinished(() => registry.close());
  const later = new Date(Date.now() + 2000);
  fs.utimesSync(path, later, later);
  expect(
    await registry.checkWritable().then(
      () => "writable",
      ({ code }) => code,
    ),
  ).toBe(expected);
});

test("a backup needs no shared memory", async () => {
  const path = createPath();
  await (await openSqliteRegistry(path)).close();
  fs.mkdirSync(`${path}-shm`);
  expect(finishBackup(path, 0)).toEqual({ clusters: 0, members: 0 });
});
