/** A view's SQLite file, as a leader sends it. */
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, type TestContext, test, vi } from "vitest";
import type { BackendView, SqliteStream } from "#etcd-core/storage/backend.ts";
import { getGenerationPath } from "#etcd-core/storage/generations.ts";
import { computeBackendHash } from "#etcd-core/storage/hashes.ts";
import { SqliteBackend } from "#etcd-core/storage/sqlite/sqlite-backend.ts";
import { createFile, readSqlite } from "#etcd-core/storage/sqlite/sqlite-file.ts";
import { checkReceived } from "#etcd-core/storage/transfer/check-received.ts";
import { must } from "#lib/assert.ts";
import { createSnapFolder } from "#test/unit/etcd-core/storage/support/files.ts";

const INDEX = 40;
const LAST_MAIN = 20;

/** The database is several chunks long, and still in SQLite's log. */
function openFilled(folder = createSnapFolder()): { backend: SqliteBackend; folder: string } {
  createFile(getGenerationPath(folder, 1));
  const backend = new SqliteBackend({ folder, generation: 1, unsafeNoFsync: true });
  onTestFinished(() => backend.close());
  for (let main = 2; main <= LAST_MAIN; main += 1)
    backend.putRevision(main, 0, false, new Uint8Array(250_000).fill(main));
  backend.setConsistentIndex(INDEX, 3);
  return { backend, folder };
}

/** Returns a folder on its own disk, which has 64 MiB for the member's reserve and 16 MiB for the database. */
function mountSmallDisk({ skip }: TestContext): string {
  const folder = createSnapFolder();
  const isMounted = spawnSync("mount", ["-t", "tmpfs", "-o", "size=80m", "tmpfs", folder]).status === 0;
  skip(!isMounted, "a real full disk needs a tmpfs, which only root can mount");
  onTestFinished(() => void spawnSync("umount", ["-l", folder]));
  return folder;
}

function openStream(view: BackendView): Promise<SqliteStream> {
  return must(view.streamSqliteFile?.(), () => "the view has no SQLite file");
}

/** Deletes every revision, and writes enough to reuse their pages and to start a checkpoint. */
async function overwrite(backend: SqliteBackend): Promise<void> {
  backend.deleteRevisions([...backend.revisions(0)]);
  backend.putRevision(LAST_MAIN + 1, 0, false, new Uint8Array(17 * 2 ** 20).fill(0xff));
  backend.setConsistentIndex(INDEX + 1, 3);
  await backend.makeDurable();
}

/** Checks the stream as its receiver would. @param meanwhile Runs after the first chunk. @returns the file's hash. */
async function receive({ chunks }: SqliteStream, meanwhile?: () => Promise<void>): Promise<number> {
  const received: Uint8Array[] = [];
  for await (const chunk of chunks) if (received.push(chunk) === 1) await meanwhile?.();
  const folder = createSnapFolder();
  const path = join(folder, "received");
  writeFileSync(path, Buffer.concat(received));
  await checkReceived({ path, index: INDEX });
  expect(readdirSync(folder)).toEqual(["received"]);
  return readSqlite(path, computeBackendHash);
}

test("a file that is sent in place keeps its state despite writes, deletions and a defragmentation", async () => {
  const { backend } = openFilled();
  const view = backend.takeView(true);
  const stream = await openStream(view);
  expect(stream.isInPlace).toBe(true);
  const hash = await view.hash();
  const change = async (): Promise<void> => {
    await overwrite(backend);
    await backend.defragment();
  };
  expect(await receive(stream, change)).toBe(hash);
  // The next transfer reads the new file.
  const next = backend.takeView(true);
  const nextStream = await openStream(next);
  expect(nextStream.isInPlace).toBe(true);
  expect(await receive(nextStream)).toBe(await next.hash());
});

test("a file is sent as a copy if an older view blocks the checkpoint, and the copy leaves nothing behind", async () => {
  const { backend, folder } = openFilled();
  backend.takeView();
  backend.put("lease", "newer than the first view", new Uint8Array(1));
  const view = backend.takeView(true);
  await overwrite(backend);
  const stream = await openStream(view);
  expect(stream.isInPlace).toBe(false);
  const hash = await view.hash();
  view.close();
  expect(await receive(stream)).toBe(hash);
  expect(readdirSync(folder).filter((name) => !name.startsWith("v3-"))).toEqual([]);
});

test("a view that is taken during a defragmentation sends the new file", async () => {
  const { backend } = openFilled();
  const defragmented = backend.defragment();
  backend.put("lease", "only in the new file", new Uint8Array(1));
  const view = backend.takeView(true);
  await defragmented;
  expect(await receive(await openStream(view))).toBe(await view.hash());
});

test("a transfer in place fails when its view closes, because the file may then change", async () => {
  const { backend } = openFilled();
  const view = backend.takeView(true);
  const close = (): Promise<void> => Promise.resolve(view.close());
  await expect(receive(await openStream(view), close)).rejects.toMatchObject({ code: "view_closed" });
});

test("a transfer in place fails when SQLite's log has grown too much", async () => {
  const { backend } = openFilled();
  const stream = await openStream(backend.takeView(true));
  // The added part is sparse, and SQLite ignores it.
  const growLog = (): Promise<void> => Promise.resolve(truncateSync(`${backend.path}-wal`, 300 * 2 ** 20));
  await expect(receive(stream, growLog)).rejects.toMatchObject({ code: "view_too_old" });
});

test("a transfer in place stops holding back SQLite's log even if the receiver has stalled", async () => {
  const { backend } = openFilled();
  const view = backend.takeView(true);
  await openStream(view);
  truncateSync(`${backend.path}-wal`, 300 * 2 ** 20);
  await vi.waitFor(() => expect(view.hash()).rejects.toMatchObject({ code: "view_too_old" }), 10_000);
  // The checkpoint for the next transfer succeeds only if the old read transaction has ended.
  backend.put("lease", "newer than the first view", new Uint8Array(1));
  expect((await openStream(backend.takeView(true))).isInPlace).toBe(true);
});

test("a transfer in place fails before the disk is full, and the member can still write", async (context) => {
  const { backend, folder } = openFilled(mountSmallDisk(context));
  const stream = await openStream(backend.takeView(true));
  await expect(receive(stream, () => overwrite(backend))).rejects.toMatchObject({ code: "disk_full" });
  backend.setConsistentIndex(INDEX + 2, 3);
  expect(await backend.makeDurable()).toBe(INDEX + 2);
  expect(readdirSync(folder).filter((name) => !name.startsWith("v3-"))).toEqual([]);
});

test("a copy is not started if it would use the member's reserve of disk space", async (context) => {
  const { backend, folder } = openFilled(mountSmallDisk(context));
  backend.takeView();
  backend.put("lease", "newer than the first view", new Uint8Array(1));
  writeFileSync(join(folder, "other"), new Uint8Array(4 * 2 ** 20));
  await expect(openStream(backend.takeView(true))).rejects.toMatchObject({
    code: "disk_full",
    message: expect.stringMatching(/for a snapshot of \d+ bytes/) as string,
  });
});

test.skipIf(!existsSync("/proc/locks"))("a transfer in place leaves SQLite's lock on the file", async () => {
  const { backend } = openFilled();
  const view = backend.takeView(true);
  await receive(await openStream(view));
  view.close();
  expect(readFileSync("/proc/locks", "utf8")).toContain(`:${statSync(backend.path).ino} `);
});
