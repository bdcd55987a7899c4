import { createHash } from "node:crypto";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Backend } from "#etcd-core/storage/backend.ts";
import { exportDatabase, exportForEtcd, exportSnapshot } from "#etcd-core/storage/export-backend.ts";
import { openBackend } from "#etcd-core/storage/open-backend.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { buildBboltFile, createSnapFolder, fill, writeBbolt } from "./support/files.ts";

async function folderWith(filling: (backend: Backend) => void): Promise<string> {
  const folder = createSnapFolder();
  const backend = await openBackend({ folder, logger: silentLogger }, { isNew: true, snapshotIndex: 0 });
  filling(backend);
  await backend.close();
  return folder;
}

test("exportForEtcd writes the equivalent bbolt file, and does not overwrite a newer one", async () => {
  const folder = await folderWith(fill(3000, 3100));
  const path = join(folder, "db");
  const expected = await buildBboltFile(fill(3000, 3100));
  const exported = { path, revision: 3000, consistentIndex: 3100, bytes: expected.length };
  expect(await exportForEtcd(folder)).toEqual(exported);
  expect(readFileSync(path)).toEqual(expected);
  expect(await exportForEtcd(folder)).toEqual(exported);
  await writeBbolt(path, fill(3001, 3101));
  await expect(exportForEtcd(folder)).rejects.toThrow("is at entry 3101, but quorate's database is at 3100");
});

test("an exported snapshot ends with the SHA-256 of its contents, and overwrites no file", async () => {
  const folder = await folderWith(fill(30, 31));
  const path = join(folder, "..", "saved");
  const { bytes } = await exportSnapshot(folder, path);
  const saved = readFileSync(path);
  expect(saved.length).toBe(bytes + 32);
  expect(saved.subarray(bytes)).toEqual(createHash("sha256").update(saved.subarray(0, bytes)).digest());
  await expect(exportSnapshot(folder, path)).rejects.toThrow("already exists");
});

test("an export from a missing or damaged database fails and writes nothing", async () => {
  const folder = createSnapFolder();
  await expect(exportForEtcd(folder)).rejects.toThrow("there is no quorate v3 database");
  writeFileSync(join(folder, "v3-0000000000000001.sqlite"), "damaged");
  await expect(exportForEtcd(folder)).rejects.toThrow("it is not an SQLite database");
  expect(readdirSync(folder)).toEqual(["v3-0000000000000001.sqlite"]);
});

test("an export is rejected as stale after etcd has written newer data in the directory", async () => {
  const folder = createSnapFolder();
  const backend = await openBackend({ folder, logger: silentLogger }, { isNew: true, snapshotIndex: 0 });
  fill(5, 30)(backend);
  await backend.close();
  await writeBbolt(join(folder, "db"), fill(9, 40));
  for (const exportTo of [exportSnapshot, exportDatabase])
    await expect(exportTo(folder, join(folder, "saved"))).rejects.toMatchObject({ code: "newer_database" });
});
