import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { lockDataDir } from "#etcd-core/data-dir/data-dir-lock.ts";

const all = mkdtempSync(join(tmpdir(), "quorate-lock-"));
afterAll(() => rmSync(all, { recursive: true, force: true }));

function dataDir(): string {
  const directory = mkdtempSync(join(all, "data-"));
  mkdirSync(join(directory, "member/wal"), { recursive: true });
  return directory;
}

const IN_USE = expect.objectContaining({ code: "data_dir_in_use" }) as Error;

test("the data directory lock has one holder at a time, and is free after its release", () => {
  const directory = dataDir();
  const lock = lockDataDir(directory);
  expect(() => lockDataDir(directory)).toThrow(IN_USE);
  expect(() => lockDataDir(directory)).toThrow(`the data directory ${directory} is in use`);
  lock.release();
  lockDataDir(directory).release();
});

test("a separate WAL directory is also locked", () => {
  const first = dataDir();
  const second = dataDir();
  const logs = join(dataDir(), "not/yet/there");
  const lock = lockDataDir(first, join(logs, "wal"));
  expect(() => lockDataDir(second, join(logs, "wal/"))).toThrow(IN_USE);
  const other = lockDataDir(second, join(logs, "other"));
  lock.release();
  lockDataDir(first, join(logs, "wal")).release();
  other.release();
  lockDataDir(first, join(first, "member/wal")).release();
  expect(existsSync(join(first, "member/wal.lock"))).toBe(false);
});

test("locking fails if the WAL directory cannot be created", () => {
  const directory = dataDir();
  writeFileSync(join(directory, "file"), "");
  const walDir = join(directory, "file/logs/wal");
  const lockError = expect.objectContaining({ code: "data_dir_lock" }) as Error;
  expect(() => lockDataDir(directory, walDir)).toThrow(lockError);
  lockDataDir(directory).release();
});

test("the lock is released when its process is killed with SIGKILL", async () => {
  const directory = dataDir();
  const module = join(import.meta.dirname, "../../../../src/etcd-core/data-dir/data-dir-lock.ts");
  const program = `
    const { lockDataDir } = await import(${JSON.stringify(module)});
    globalThis.lock = lockDataDir(${JSON.stringify(directory)});
    process.stdout.write("locked");
    setInterval(() => {}, 1000);`;
  const holder = spawn(process.execPath, ["--input-type=module", "-e", program], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  await once(holder.stdout, "data");
  expect(() => lockDataDir(directory)).toThrow(IN_USE);
  holder.kill("SIGKILL");
  await once(holder, "exit");
  lockDataDir(directory).release();
});

// flock(1) of util-linux takes the kind of lock that etcd takes.
test.skipIf(!existsSync("/proc/locks") || !existsSync("/usr/bin/flock"))(
  "a WAL segment locked by etcd is detected, also in a separate WAL directory",
  () => {
    const directory = dataDir();
    const segment = join(directory, "member/wal/0000000000000000-0000000000000000.wal");
    const elsewhere = join(directory, "elsewhere");
    mkdirSync(elsewhere);
    writeFileSync(segment, "");
    writeFileSync(join(elsewhere, "0.wal"), "");
    const module = join(import.meta.dirname, "../../../../src/etcd-core/data-dir/data-dir-lock.ts");
    const attempt = (file: string, walDir?: string): string => {
      const program = `
        const { lockDataDir } = await import(${JSON.stringify(module)});
        try { lockDataDir(${JSON.stringify(directory)}, ${JSON.stringify(walDir) ?? "undefined"}).release(); console.log("taken"); }
        catch (error) { console.log(error.message); }`;
      return execFileSync("flock", [file, process.execPath, "--input-type=module", "-e", program]).toString();
    };
    expect(attempt(segment)).toMatch(/is in use: process \d+ \(possibly etcd\) has locked .*0\.wal;/);
    expect(attempt(segment, elsewhere)).toBe("taken\n");
    expect(attempt(join(elsewhere, "0.wal"), elsewhere)).toContain("in use");
    lockDataDir(directory).release();
  },
);

test("locking a missing data directory fails", () => {
  const directory = join(all, "nothing");
  expect(() => lockDataDir(directory)).toThrow(expect.objectContaining({ code: "data_dir_lock" }) as Error);
});
