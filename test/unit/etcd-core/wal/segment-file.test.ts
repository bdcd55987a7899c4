/**
 * etcd locks a segment with the same kind of lock as SQLite. `test/e2e/node/wal.test.ts` checks that it keeps a
 * real etcd out.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { lockSegment } from "#etcd-core/wal/segment-file.ts";
import { findProgram, requireFound } from "#test/support/lab/binaries.ts";

const all = mkdtempSync(join(tmpdir(), "quorate-segment-"));
afterAll(() => rmSync(all, { recursive: true, force: true }));

/** A program that holds a write lock on the whole file, as etcd does, until the test ends it. */
const HOLDER = `
import fcntl, sys
file = open(sys.argv[1], "r+b")
fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
print("locked", flush=True)
sys.stdin.read()`;

test.each([
  ["empty", Buffer.alloc(0)],
  ["all zeros", Buffer.alloc(10_000)],
  ["a log", readFileSync(import.meta.filename)],
])("locking a segment that is %s leaves it unchanged, and can be repeated", (_, bytes) => {
  const path = join(all, "one.wal");
  writeFileSync(path, bytes);
  lockSegment(path).close();
  const lock = lockSegment(path);
  expect(readFileSync(path).equals(bytes)).toBe(true);
  lock.close();
});

test("a segment lock excludes other processes, and fails while another process holds one", async (context) => {
  const python = requireFound(context, findProgram("python3"));
  const path = join(all, "two.wal");
  writeFileSync(path, Buffer.alloc(10_000));
  const lock = lockSegment(path);
  const contender = spawn(python, ["-c", HOLDER, path], { stdio: "ignore" });
  expect(await once(contender, "exit")).toEqual([1, null]);
  lock.close();
  const holder = spawn(python, ["-c", HOLDER, path], { stdio: ["pipe", "pipe", "inherit"] });
  await once(holder.stdout, "data");
  expect(() => lockSegment(path)).toThrow(`another process (possibly etcd) has locked ${path}`);
  holder.stdin.end();
  await once(holder, "exit");
  lockSegment(path).close();
});
