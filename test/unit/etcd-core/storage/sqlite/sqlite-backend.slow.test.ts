import { mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { getGenerationPath } from "#etcd-core/storage/generations.ts";
import { SqliteBackend } from "#etcd-core/storage/sqlite/sqlite-backend.ts";
import { createFile } from "#etcd-core/storage/sqlite/sqlite-file.ts";
import { describeBackendContract } from "../support/contract.ts";

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "quorate-backend-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  createFile(getGenerationPath(folder, 1));
  return folder;
}

const open = (folder: string): SqliteBackend => new SqliteBackend({ folder, generation: 1 });

describeBackendContract("SQLite", () => {
  const folder = newFolder();
  const backend = open(folder);
  const again = async (): Promise<SqliteBackend> => {
    await backend.close();
    return new SqliteBackend({ folder, generation: 1 });
  };
  return Promise.resolve({ backend, again });
});

/** Returns a function that counts the threads started since this call. */
function countThreads(): () => Promise<number> {
  const started = vi.fn<() => void>();
  process.addListener("worker", started);
  onTestFinished(() => void process.removeListener("worker", started));
  return () => setImmediate().then(() => started.mock.calls.length);
}

function commitEach(backend: SqliteBackend, from: number, to: number, bytes = 10): void {
  for (let main = from; main <= to; main += 1) {
    backend.putRevision(main, 0, false, new Uint8Array(bytes).fill(main));
    backend.setConsistentIndex(main, 1);
    backend.commit();
  }
}

test.each([
  ["a few small transactions", 0, 20, 10],
  ["many small transactions", 1, 200, 10],
  ["a large transaction", 1, 1, 100_000],
])(
  "committing %s starts %i worker threads, and all changes reach the file",
  async (_name, threads, count, bytes) => {
    const folder = newFolder();
    const started = countThreads();
    const backend = open(folder);
    commitEach(backend, 1, 2);
    commitEach(backend, 3, 2 + count, bytes);
    await backend.close();
    expect(await started()).toBe(threads);
    const reopened = open(folder);
    expect([reopened.consistentIndex, [...reopened.revisions(0)].length]).toEqual([2 + count, 2 + count]);
    await reopened.close();
  },
);

test("SQLite's log is checkpointed even if every transaction is tiny", async () => {
  const backend = open(newFolder());
  commitEach(backend, 1, 4000);
  await backend.makeDurable();
  expect(statSync(`${backend.path}-wal`).size).toBeLessThan(32 * 2 ** 20);
  await backend.close();
});

test("a bbolt file can be read while it is written, and fails if its view is closed too early", async () => {
  const backend = open(newFolder());
  onTestFinished(() => backend.close());
  commitEach(backend, 2, 40, 100_000);
  const view = backend.takeView();
  let early: Promise<Uint8Array[]> | undefined;
  await view.streamBboltFile(({ chunks }) => void (early = Array.fromAsync(chunks)));
  const late = await Array.fromAsync((await view.streamBboltFile()).chunks);
  expect(Buffer.concat((await early) ?? []).equals(Buffer.concat(late))).toBe(true);

  const written = view.streamBboltFile(({ chunks }) => {
    view.close();
    early = Array.fromAsync(chunks);
    early.catch(() => {});
  });
  await expect(written).rejects.toMatchObject({ code: "view_closed" });
  await expect(early).rejects.toMatchObject({ code: "view_closed" });
});
