/** After an upgrade no thread can start, so the main thread does all work on the database. */
import { mkdtempSync, rmSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { isUpgraded, startThread } from "#lib/start-thread.ts";
import { generationPath } from "#node/storage/backend/generations.ts";
import { importBbolt } from "#node/storage/backend/import-bbolt.ts";
import { SqliteBackend } from "#node/storage/backend/sqlite-backend.ts";
import { createFile } from "#node/storage/backend/sqlite-file.ts";
import { backendContract } from "./support/contract.ts";

vi.mock("#lib/start-thread.ts", { spy: true });
beforeEach(() => {
  vi.mocked(isUpgraded).mockReturnValue(true);
  vi.mocked(startThread).mockClear();
});

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "quorate-backend-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

function newBackend(): SqliteBackend {
  const folder = newFolder();
  createFile(generationPath(folder, 1));
  return new SqliteBackend({ folder, generation: 1 });
}

backendContract("SQLite after an upgrade", () => Promise.resolve({ backend: newBackend() }));

test("after an upgrade, a snapshot has the writes that were still on their way to the writer's thread", async () => {
  vi.mocked(isUpgraded).mockReturnValue(false);
  const backend = newBackend();
  for (let main = 1; main <= 100; main += 1) backend.putRevision(main, 0, false, new Uint8Array(100_000));
  backend.commit();

  vi.mocked(isUpgraded).mockReturnValue(true);
  const view = backend.takeView();
  backend.putRevision(101, 0, false, new Uint8Array(1));
  await backend.makeDurable();
  const folder = newFolder();
  await writeFile(join(folder, "db"), (await view.bboltFile()).chunks);
  await backend.close();

  await importBbolt(join(folder, "db"), generationPath(folder, 1));
  const imported = new SqliteBackend({ folder, generation: 1 });
  expect([...imported.revisions(0)]).toHaveLength(100);
  await imported.close();
  expect(vi.mocked(startThread).mock.calls.map(([, name]) => name)).toEqual(["writer-thread"]);
});
