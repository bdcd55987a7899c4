import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { lockDataDir } from "#etcd-core/data-dir/data-dir-lock.ts";
import type { Backend } from "#etcd-core/storage/backend.ts";
import { getGenerationPath } from "#etcd-core/storage/generations.ts";
import { openBackend } from "#etcd-core/storage/open-backend.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";
import { buildBboltFile, fill, writeBbolt } from "#test/unit/etcd-core/storage/support/files.ts";

/** A data directory with a database. */
async function createDataDir(filling: (backend: Backend) => void): Promise<string> {
  const dataDir = mkdtempSync(join(tmpdir(), "quorate-export-"));
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }));
  const folder = join(dataDir, "member/snap");
  mkdirSync(folder, { recursive: true });
  const backend = await openBackend({ folder, logger: silentLogger }, { isNew: true, snapshotIndex: 0 });
  filling(backend);
  await backend.close();
  return dataDir;
}

const runExport = async (...args: readonly string[]): ReturnType<typeof runHere> =>
  runHere(["ctl", "snapshot", "export", ...args]);

test("snapshot export writes the data directory's database as a bbolt file for etcd", async () => {
  const dataDir = await createDataDir(fill(300, 40));
  const db = join(dataDir, "member/snap/db");
  const { code, stdout, stderr } = await runExport("--data-dir", dataDir);
  const expected = await buildBboltFile(fill(300, 40));
  expect([code, stderr]).toEqual([0, ""]);
  expect(stdout).toBe(`exported ${db}: ${expected.length} bytes, revision 300, up to entry 40 of the log\n`);
  expect(readFileSync(db)).toEqual(expected);
  // A second export replaces the first.
  expect((await runExport("--data-dir", dataDir)).code).toBe(0);
});

test("snapshot export also converts a database from the leader that is not installed yet", async () => {
  const dataDir = await createDataDir(fill(300, 40));
  const folder = join(dataDir, "member/snap");
  const leader = getGenerationPath(join(await createDataDir(fill(400, 0x50)), "member/snap"), 1);
  copyFileSync(leader, join(folder, "0000000000000050.snap.sqlite"));
  // The member's own database has already passed this snapshot.
  copyFileSync(leader, join(folder, "0000000000000010.snap.sqlite"));
  expect((await runExport("--data-dir", dataDir)).code).toBe(0);
  expect(readdirSync(folder).filter((name) => name.endsWith(".snap.db"))).toEqual([
    "0000000000000050.snap.db",
  ]);
  expect(readFileSync(join(folder, "0000000000000050.snap.db"))).toEqual(
    await buildBboltFile(fill(400, 0x50)),
  );
});

test("snapshot export does not overwrite a database that etcd has since advanced", async () => {
  const dataDir = await createDataDir(fill(300, 40));
  const db = join(dataDir, "member/snap/db");
  await writeBbolt(db, fill(301, 41));
  const before = readFileSync(db);
  const { code, stderr } = await runExport("--data-dir", dataDir);
  expect(code).toBe(1);
  expect(stderr).toContain("db is at entry 41, but quorate's database is at 40: etcd has run here since");
  expect(readFileSync(db)).toEqual(before);
});

test("snapshot export to a file writes a restorable snapshot with a hash, and never overwrites", async () => {
  const dataDir = await createDataDir(fill(300, 40));
  const file = join(dataDir, "saved");
  expect((await runExport("--data-dir", dataDir, file)).code).toBe(0);
  expect(readFileSync(file).length % 512).toBe(32);
  const restored = join(dataDir, "restored");
  expect((await runHere(["ctl", "snapshot", "restore", file, "--data-dir", restored])).code).toBe(0);
  const again = await runExport("--data-dir", dataDir, file);
  expect([again.code, again.stderr]).toEqual([
    1,
    `Error: ${file} already exists; choose another file or move it away\n`,
  ]);
});

test("snapshot export fails while the data directory is in use", async () => {
  const dataDir = await createDataDir(fill(300, 40));
  const lock = lockDataDir(dataDir);
  onTestFinished(() => lock.release());
  const { code, stderr } = await runExport("--data-dir", dataDir);
  expect(code).toBe(1);
  expect(stderr).toContain("is in use");
  expect(readdirSync(join(dataDir, "member/snap"))).not.toContain("db");
});

test("snapshot export explains a missing --data-dir or database", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), "quorate-export-"));
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }));
  expect((await runExport("--data-dir", dataDir)).stderr).toContain(
    "set --data-dir to a member's data directory",
  );
  mkdirSync(join(dataDir, "member/snap"), { recursive: true });
  expect((await runExport("--data-dir", dataDir)).stderr).toContain("there is no quorate v3 database");
  expect(await runExport()).toMatchObject({ code: 128, stderr: expect.stringContaining("needs --data-dir") });
});
