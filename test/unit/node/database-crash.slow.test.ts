/** Tests the database against a process that is killed at any moment, and against damaged files. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { globSync, openSync, readFileSync, truncateSync, writeSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { openBackend } from "#etcd-core/storage/open-backend.ts";
import type { SqliteBackend } from "#etcd-core/storage/sqlite/sqlite-backend.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { createSnapFolder, fill } from "#test/unit/etcd-core/storage/support/files.ts";
import { write } from "#test/unit/etcd-core/storage/support/key-values.ts";
import { findWindowViolation } from "#test/unit/etcd-core/storage/support/window.ts";

const PROGRAM = join(import.meta.dirname, "../etcd-core/storage/support/window-program.ts");
const KILLS = 6;

const open = (folder: string): Promise<SqliteBackend> =>
  openBackend({ folder, logger: silentLogger }, { isNew: false, snapshotIndex: 0 });

/**
 * Kills the program after it has printed `lines` lines that start with `durable`, and returns the last values that it
 * printed.
 */
async function killAfter(folder: string, lines: number): Promise<{ opened: number; durable: number }> {
  const child = spawn(process.execPath, [PROGRAM, folder], { stdio: ["ignore", "pipe", "inherit"] });
  const ended = once(child, "exit");
  let said = "";
  for await (const chunk of child.stdout) {
    said += String(chunk);
    if ((said.match(/^durable \d+$/gm)?.length ?? 0) >= lines) break;
  }
  child.kill("SIGKILL");
  await ended;
  const last = (word: string): number =>
    Number([...said.matchAll(new RegExp(`^${word} (\\d+)$`, "gm"))].at(-1)?.[1]);
  return { opened: last("opened"), durable: last("durable") };
}

test("after SIGKILL, durable writes survive and no transaction is partial", async () => {
  const folder = createSnapFolder();
  let before = 0;
  for (let kill = 0; kill < KILLS; kill += 1) {
    const { opened, durable } = await killAfter(folder, 1 + 9 * (kill % 3));
    expect(opened).toBe(before);
    const backend = await open(folder);
    expect(backend.consistentIndex).toBeGreaterThanOrEqual(durable);
    expect(findWindowViolation(backend)).toBeUndefined();
    before = backend.consistentIndex;
    await backend.close();
  }
});

/** Returns a folder as a crash leaves it, with all writes still in SQLite's log and not yet in the database file. */
async function createCrashedFolder(): Promise<{ readonly folder: string; readonly log: string }> {
  const folder = createSnapFolder();
  // The program stops before its first defragmentation, which would empty the log.
  const child = spawn(process.execPath, [PROGRAM, folder, "200", "700"], {
    stdio: ["ignore", "ignore", "inherit"],
  });
  expect(await once(child, "exit")).toEqual([null, "SIGKILL"]);
  const [log = ""] = globSync("*-wal", { cwd: folder });
  return { folder, log: join(folder, log) };
}

test("a truncated SQLite log loses only whole transactions", async () => {
  const { folder, log } = await createCrashedFolder();
  const { length } = readFileSync(log);
  expect(length).toBeGreaterThan(0);
  truncateSync(log, Math.floor(length * 0.6));
  const backend = await open(folder);
  onTestFinished(() => backend.close());
  expect(findWindowViolation(backend)).toBeUndefined();
});

test("a corrupted SQLite log still recovers to a consistent state", async () => {
  const { folder, log } = await createCrashedFolder();
  const { length } = readFileSync(log);
  const file = openSync(log, "r+");
  writeSync(file, Buffer.from("damaged"), 0, undefined, Math.floor(length * 0.4));
  const backend = await open(folder);
  onTestFinished(() => backend.close());
  expect(findWindowViolation(backend)).toBeUndefined();
});

test("reading a damaged file fails with advice", async () => {
  const folder = createSnapFolder();
  const first = await open(folder);
  fill(5000, 5000)(first);
  await first.close();
  const [name = ""] = globSync("*.sqlite", { cwd: folder });
  const path = join(folder, name);
  const { length } = readFileSync(path);
  const file = openSync(path, "r+");
  for (let at = 4096 * 4; at < length; at += 4096) writeSync(file, Buffer.alloc(64, 0xff), 0, undefined, at);
  let failure: unknown;
  try {
    const backend = await open(folder);
    onTestFinished(() => backend.close());
    for (const _ of backend.revisions(0));
  } catch (error) {
    failure = error;
  }
  expect(failure).toBeInstanceOf(EnvironmentError);
  expect(failure).toMatchObject({
    code: "backend_damaged",
    message: expect.stringContaining(path) as string,
  });
  expect(String(failure)).toContain("remove this member from the cluster and add it again");
});

test("an oversized transaction is committed automatically at an entry boundary", async () => {
  const folder = createSnapFolder();
  const backend = await open(folder);
  onTestFinished(() => backend.close());
  const value = "v".repeat(1_000_000);
  for (let index = 2; index < 400; index += 1) {
    write(backend, index, 0, value);
    backend.setConsistentIndex(index, 1);
  }
  // The test never calls commit(), yet nearly all changes are committed.
  expect(backend.changes).toBeLessThan(100);
  await backend.makeDurable();
  expect([...backend.revisions(0)]).toHaveLength(398);
  expect(backend.size).toBeGreaterThan(398_000_000);
});
