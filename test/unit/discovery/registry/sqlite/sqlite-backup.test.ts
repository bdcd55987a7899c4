/** Backups of the registry, with and without a running service. A backup is complete or absent. */

import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { getBackupSocketPath, openBackupSocket } from "#discovery/registry/sqlite/backup-socket.ts";
import { openSqliteRegistry } from "#discovery/registry/sqlite/open-sqlite.ts";
import { backUpSqlite } from "#discovery/registry/sqlite/sqlite-backup.ts";
import type { SqliteRegistry } from "#discovery/registry/sqlite/sqlite-registry.ts";
import { createLogger, silentLogger } from "#lib/log/logger.ts";
import { newCluster } from "#test/unit/discovery/support/make.ts";
import { save } from "#test/unit/discovery/support/numbered.ts";
import { createTemporaryFolder } from "#test/unit/discovery/support/temporary-folder.ts";

interface Fixture {
  readonly registry: string;
  readonly target: string;
  readonly store: SqliteRegistry;
}

async function setUp(): Promise<Fixture> {
  const folder = createTemporaryFolder();
  const registry = join(folder, "registry.db");
  const store = await openSqliteRegistry(registry);
  onTestFinished(() => store.close().catch(() => {}));
  const after = newCluster(3);
  store.commit([save(after)], after.createdIndex);
  return { registry, target: join(folder, "copy.db"), store };
}

const hashFile = (path: string): string => createHash("sha256").update(readFileSync(path)).digest("hex");

test("a held registry file is unchanged by writes until it is released", async () => {
  const { registry, store } = await setUp();
  const release = store.holdFile();
  const before = hashFile(registry);
  // Write enough that SQLite would normally checkpoint the WAL into the file.
  for (let i = 0; i < 100; i++) await store.checkWritable();
  expect(hashFile(registry)).toBe(before);
  release();
  await store.checkWritable();
  expect(hashFile(registry)).not.toBe(before);
});

test("a running service's registry is backed up through its socket, and stays writable", async () => {
  const { registry, target, store } = await setUp();
  const listener = await openBackupSocket(store, registry, silentLogger);
  onTestFinished(() => listener.close());
  expect(await backUpSqlite(registry, target)).toEqual({ clusters: 1, members: 0 });
  await store.checkWritable();
  // The new copy replaces the older one.
  expect(await backUpSqlite(registry, target)).toEqual({ clusters: 1, members: 0 });
  expect(statSync(target).mode & 0o777).toBe(0o600);
  // The backup is a plain SQLite file, which any program can open without an exclusive lock.
  const copy = new Database(target, { readonly: true });
  expect(copy.pragma("journal_mode", { simple: true })).toBe("delete");
  copy.close();

  const restored = await openSqliteRegistry(target);
  expect(restored.load(newCluster(3).token)).toEqual(newCluster(3));
  await restored.close();
  await listener.close();
  expect(existsSync(getBackupSocketPath(registry))).toBe(false);
});

test("a journal left by a killed backup is removed, and does not affect the next backup", async () => {
  const { registry, target, store } = await setUp();
  const part = `${target}.part`;
  const journal = `${target}.part-journal`;
  const killed = new Database(part);
  killed.pragma("cache_size = 1");
  killed.exec(
    "CREATE TABLE t (v); INSERT INTO t VALUES (randomblob(100000)); BEGIN; UPDATE t SET v = randomblob(99999)",
  );
  const left = readFileSync(journal);
  killed.close();
  writeFileSync(journal, left);

  const listener = await openBackupSocket(store, registry, silentLogger);
  onTestFinished(() => listener.close());
  expect(await backUpSqlite(registry, target)).toEqual({ clusters: 1, members: 0 });
  expect(readdirSync(join(registry, "..")).filter((name) => name.includes("part"))).toEqual([]);
});

test("a backup onto the registry itself is rejected", async () => {
  const { registry, store } = await setUp();
  const listener = await openBackupSocket(store, registry, silentLogger);
  onTestFinished(() => listener.close());
  const { ino } = statSync(registry);
  const copied = backUpSqlite(registry, registry);
  await expect(copied).rejects.toThrow(
    `${registry} is the registry itself; choose another file for the backup`,
  );
  expect(statSync(registry).ino).toBe(ino);
});

test("a restored backup skips a billion indexes, so that it reuses none", async () => {
  const { registry, target, store } = await setUp();
  const copiedAt = store.index;
  await store.close();
  await backUpSqlite(registry, target);
  const restored = await openSqliteRegistry(target);
  onTestFinished(() => restored.close());
  const leap = restored.index - copiedAt;
  expect(leap).toBe(1_000_000_000);
  // Secondaries only treat a serial as newer if it is less than 2^31 ahead (RFC 1982 §3.2).
  expect(leap).toBeLessThan(2 ** 31);
});

test("a stopped service's registry is backed up directly", async () => {
  const { registry, target, store } = await setUp();
  await store.close();
  expect(await backUpSqlite(registry, target)).toEqual({ clusters: 1, members: 0 });
  expect(readdirSync(join(registry, ".."))).toEqual(["copy.db", "registry.db"]);
});

test.each([
  ["the service stops", "still\n", "the service stopped or canceled the backup; try again"],
  ["another is running", "another backup is under way\n", "another backup is under way"],
])("a backup that fails because %s keeps the previous backup", async (_what, says, reason) => {
  const { registry, target } = await setUp();
  writeFileSync(target, "the last one");
  const listener = createServer((socket) => {
    socket.write(says);
    socket.on("data", () => socket.end());
  });
  await new Promise<void>((resolve) => {
    listener.listen(getBackupSocketPath(registry), resolve);
  });
  onTestFinished(() => {
    listener.close();
  });
  await expect(backUpSqlite(registry, target)).rejects.toThrow(
    `registry ${registry}: no backup was made: ${reason}`,
  );
  expect(readFileSync(target, "utf8")).toBe("the last one");
  expect(existsSync(`${target}.part`)).toBe(false);
});

test("the backup socket allows one backup at a time", async () => {
  const { registry, target, store } = await setUp();
  const release = store.holdFile();
  let held = 0;
  const listener = await openBackupSocket(
    {
      changeActivity: () => Promise.resolve(),
      readPage: (query) => store.readPage(query),
      update: (token, decide) => store.update(token, decide),
      holdFile: () => {
        held++;
        return release;
      },
    },
    registry,
    silentLogger,
  );
  onTestFinished(() => listener.close());
  const results = await Promise.allSettled([
    backUpSqlite(registry, target),
    backUpSqlite(registry, `${target}2`),
  ]);
  expect(results.map(({ status }) => status).toSorted()).toEqual(["fulfilled", "rejected"]);
  expect(held).toBe(1);
});

test("a backup reports a missing registry or an unusable target path", async () => {
  const { registry, target, store } = await setUp();
  await store.close();
  await expect(backUpSqlite(`${registry}x`, target)).rejects.toThrow(
    `there is no registry ${registry}x; set --data-dir to the service's data directory`,
  );
  for (const nowhere of [`${registry}/x`, `${registry}.d/x`]) {
    const error = `cannot copy ${registry} to ${nowhere}: E`;
    await expect(backUpSqlite(registry, nowhere)).rejects.toThrow(error);
  }
});

test("a path too long for a socket disables online backups with a log line, instead of failing", async () => {
  const { store } = await setUp();
  const lines: string[] = [];
  const logger = createLogger("info", (line) => lines.push(line));
  const listener = await openBackupSocket(store, `/${"long/".repeat(40)}registry.db`, logger);
  await listener.close();
  expect(lines.join("")).toContain("the registry can only be backed up while the service is stopped");
});
