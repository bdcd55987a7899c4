/** After an upgrade no thread can start, so the main thread does all work on the database. */
import { EventEmitter } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Worker } from "node:worker_threads";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { getGenerationPath } from "#etcd-core/storage/generations.ts";
import { importBbolt } from "#etcd-core/storage/import-bbolt.ts";
import { SqliteBackend } from "#etcd-core/storage/sqlite/sqlite-backend.ts";
import { createFile } from "#etcd-core/storage/sqlite/sqlite-file.ts";
import { isUpgraded, startThread } from "#lib/start-thread.ts";
import { describeBackendContract } from "./support/contract.ts";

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
  createFile(getGenerationPath(folder, 1));
  return new SqliteBackend({ folder, generation: 1 });
}

describeBackendContract("SQLite after an upgrade", () => Promise.resolve({ backend: newBackend() }));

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
  await writeFile(join(folder, "db"), (await view.streamBboltFile()).chunks);
  await backend.close();

  await importBbolt(join(folder, "db"), getGenerationPath(folder, 1));
  const imported = new SqliteBackend({ folder, generation: 1 });
  expect([...imported.revisions(0)]).toHaveLength(100);
  await imported.close();
  expect(vi.mocked(startThread).mock.calls.map(([, name]) => name)).toEqual(["writer-thread"]);
});

test("a view fails instead of hanging if an upgrade keeps the writer's thread from loading", async () => {
  const worker = Object.assign(new EventEmitter(), { postMessage() {} });
  vi.mocked(startThread).mockReturnValueOnce(worker as unknown as Worker);
  vi.mocked(isUpgraded).mockReturnValue(false);
  const backend = newBackend();
  backend.putRevision(1, 0, false, new Uint8Array(100_000));
  backend.commit();

  vi.mocked(isUpgraded).mockReturnValue(true);
  let now = 0;
  vi.spyOn(performance, "now").mockImplementation(() => (now += 6000));
  await expect(backend.takeView().hash()).rejects.toMatchObject({ code: "view_closed" });

  worker.emit("error", new Error("cannot find module"));
  await backend.makeDurable();
  expect([...backend.revisions(0)]).toHaveLength(1);
  await backend.close();
});

test("even without an upgrade, a small database is hashed without a thread, and to the same result", async () => {
  vi.mocked(isUpgraded).mockReturnValue(false);
  const backend = newBackend();
  onTestFinished(() => backend.close());
  backend.putRevision(2, 0, false, new Uint8Array(100));
  const small = await backend.takeView().hashKv(2, -1);
  expect(startThread).not.toHaveBeenCalled();

  backend.putRevision(3, 0, false, new Uint8Array(1_000_000));
  await backend.makeDurable();
  expect(await backend.takeView().hashKv(2, -1)).toBe(small);
  expect(vi.mocked(startThread).mock.calls.map(([, name]) => name)).toContain("view-thread");
});
