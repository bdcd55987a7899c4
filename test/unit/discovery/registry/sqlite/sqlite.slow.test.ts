/** Registry files that are full, read-only, damaged, foreign or from a newer version. */
import { spawnSync } from "node:child_process";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { describe, expect, onTestFinished, test } from "vitest";
import { CONVERTED_FORMAT, migrate } from "#discovery/registry/sqlite/migrations.ts";
import { openSqliteRegistry } from "#discovery/registry/sqlite/open-sqlite.ts";
import { openRegistryFile, toEnvironmentError } from "#discovery/registry/sqlite/sqlite-file.ts";
import type { SqliteRegistry } from "#discovery/registry/sqlite/sqlite-registry.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { createLogger, silentLogger } from "#lib/log/logger.ts";
import { newCluster, request, withRegistrations } from "#test/unit/discovery/support/make.ts";
import { newNumberedCluster, save } from "#test/unit/discovery/support/numbered.ts";
import { createTemporaryFolder } from "#test/unit/discovery/support/temporary-folder.ts";

async function catchEnvironmentError(work: Promise<unknown>): Promise<EnvironmentError> {
  try {
    await work;
  } catch (error) {
    if (error instanceof EnvironmentError) return error;
    throw error;
  }
  throw new Error("it did not fail");
}

/** Opens a store, which is closed when the test ends. */
async function openStore(path: string): Promise<SqliteRegistry> {
  const store = await openSqliteRegistry(path);
  onTestFinished(async () => {
    // The test may have closed it already.
    await store.close().catch(() => {});
  });
  return store;
}

describe("the registry file", () => {
  test("is created with its folder, both accessible only to the owner", async () => {
    const path = join(createTemporaryFolder(), "deep/er/registry.db");
    const store = await openStore(path);
    store.commit([save(newCluster(3))], 2);
    for (const file of [path, `${path}-wal`]) expect(statSync(file).mode & 0o777).toBe(0o600);
    expect(statSync(join(path, "..")).mode & 0o777).toBe(0o700);
  });

  test("is set to mode 0600 if others could read it, and the log says so", async () => {
    const path = join(createTemporaryFolder(), "registry.db");
    await (await openSqliteRegistry(path)).close();
    chmodSync(path, 0o644);
    const lines: string[] = [];
    const store = await openSqliteRegistry(
      path,
      createLogger("info", (line) => lines.push(line)),
    );
    await store.close();
    expect(statSync(path).mode & 0o777).toBe(0o600);
    expect(lines.join("")).toContain('"mode":"644"');
  });

  test("is complete without its WAL after a clean close", async () => {
    const path = join(createTemporaryFolder(), "registry.db");
    const store = await openStore(path);
    const cluster = newCluster(3);
    store.commit([save(cluster)], 2);
    await store.close();
    expect(existsSync(`${path}-wal`)).toBe(false);
    expect((await openStore(path)).load(cluster.token)).toEqual(cluster);
  });

  test("is opened with full sync, WAL mode and an exclusive lock", async () => {
    const db = await openRegistryFile(join(createTemporaryFolder(), "registry.db"), silentLogger);
    onTestFinished(() => {
      db.close();
    });
    const pragma = (name: string): unknown => db.pragma(name, { simple: true });
    const FULL = 2;
    expect(pragma("synchronous")).toBe(FULL);
    expect(pragma("journal_mode")).toBe("wal");
    expect(pragma("locking_mode")).toBe("exclusive");
    expect(pragma("temp_store")).toBe(2);
  });

  test("cannot be opened by a second process", async () => {
    const path = join(createTemporaryFolder(), "registry.db");
    await openStore(path);
    const script = `
      const { openSqliteRegistry } = await import(${JSON.stringify(join(import.meta.dirname, "../../../../../src/discovery/registry/sqlite/open-sqlite.ts"))});
      await openSqliteRegistry(${JSON.stringify(path)}).catch((error) => console.log(error.code, error.message));`;
    const second = spawnSync(process.execPath, ["--input-type=module", "-e", script], { encoding: "utf8" });
    expect(second.stdout).toContain("registry_in_use");
    expect(second.stdout).toContain("another process is using it");
  });

  test("keeps its WAL bounded under many writes", async () => {
    const path = join(createTemporaryFolder(), "registry.db");
    const store = await openStore(path);
    let largest = 0;
    for (let batch = 0; batch < 60; batch++) {
      const changes = Array.from({ length: 500 }, (_change, at) =>
        save(newNumberedCluster(batch * 500 + at + 1)),
      );
      store.commit(changes, (batch + 1) * 500 + 1);
      largest = Math.max(largest, statSync(`${path}-wal`).size);
    }
    expect(largest).toBeLessThan(20 * 1024 * 1024);
    expect(await store.stats()).toMatchObject({ clusters: 30_000 });
  });
});

describe("opening the registry fails", () => {
  test.each<[string, string, (path: string) => unknown]>([
    [
      "a file that is not a database",
      "registry_not_a_database",
      (path) => writeFileSync(path, "This is a letter, not a database.".repeat(50)),
    ],
    [
      "another program's database",
      "registry_foreign",
      (path) => {
        const db = new Database(path);
        db.exec("CREATE TABLE letters (text)");
        db.close();
      },
    ],
    [
      "a newer version's registry",
      "registry_newer",
      (path) => {
        const db = new Database(path);
        migrate(db, silentLogger);
        db.pragma("user_version = 99");
        db.close();
      },
    ],
    ["a folder", "registry_unwritable", (path) => mkdirSync(path)],
  ])("on %s with %s", async (_what, code, make) => {
    const path = join(createTemporaryFolder(), "registry.db");
    await make(path);
    const error = await catchEnvironmentError(openSqliteRegistry(path));
    expect(error.code).toBe(code);
    expect(error.message).toContain(`registry ${path}: `);
  });

  test("on another program's database, and leaves its content and mode unchanged", async () => {
    const path = join(createTemporaryFolder(), "registry.db");
    const db = new Database(path);
    db.exec("CREATE TABLE letters (text)");
    db.close();
    chmodSync(path, 0o644);
    const before = readFileSync(path);
    await catchEnvironmentError(openSqliteRegistry(path));
    expect(readFileSync(path)).toEqual(before);
    expect(statSync(path).mode & 0o777).toBe(0o644);
    expect(existsSync(`${path}-wal`)).toBe(false);
  });

  // Node's own recursive mkdir never returns there.
  test.runIf(existsSync("/proc/self"))("below /proc, where no folder can be created", async () => {
    const error = await catchEnvironmentError(openSqliteRegistry("/proc/quorate/data/registry.db"));
    expect(error.code).toBe("registry_unwritable");
  });

  test("on a path below a regular file", async () => {
    const folder = createTemporaryFolder();
    writeFileSync(join(folder, "file"), "");
    const error = await catchEnvironmentError(openSqliteRegistry(join(folder, "file", "registry.db")));
    expect(error.code).toBe("registry_unwritable");
  });

  test("on a newer format, and leaves the file unchanged", async () => {
    const path = join(createTemporaryFolder(), "registry.db");
    const db = new Database(path);
    migrate(db, silentLogger);
    db.pragma("user_version = 999");
    db.close();
    const before = readFileSync(path);
    const error = await catchEnvironmentError(openSqliteRegistry(path));
    expect(error.message).toContain(
      `format 999, but this version supports formats up to ${CONVERTED_FORMAT}`,
    );
    expect(readFileSync(path)).toEqual(before);
  });

  test("on damaged pages", async () => {
    const path = join(createTemporaryFolder(), "registry.db");
    const store = await openStore(path);
    store.commit(
      Array.from({ length: 500 }, (_change, at) => save(newNumberedCluster(at + 1))),
      501,
    );
    await store.close();
    const bytes = readFileSync(path);
    bytes.fill(0xa5, 4096 * 3);
    writeFileSync(path, bytes);
    const error = await catchEnvironmentError(openSqliteRegistry(path));
    expect(error.code).toBe("registry_corrupt");
    expect(error.message).toContain("restore it from a backup");
    expect(error.message).not.toContain("\n");
  });

  test("on a truncated file", async () => {
    const path = join(createTemporaryFolder(), "registry.db");
    const store = await openStore(path);
    store.commit(
      Array.from({ length: 500 }, (_change, at) => save(newNumberedCluster(at + 1))),
      501,
    );
    await store.close();
    truncateSync(path, 4096 * 4);
    expect((await catchEnvironmentError(openSqliteRegistry(path))).code).toBe("registry_corrupt");
  });

  test("if its last index is lower than an event that it contains", async () => {
    const path = join(createTemporaryFolder(), "registry.db");
    const store = await openStore(path);
    store.commit([save(newNumberedCluster(9))], 10);
    await store.close();
    const db = new Database(path);
    db.exec("UPDATE registry SET last_index = 4");
    db.close();
    const error = await catchEnvironmentError(openSqliteRegistry(path));
    expect(error.code).toBe("registry_corrupt");
    expect(error.message).toContain("its last index is 4, but it contains event 10");
  });
});

describe("the SQLite store", () => {
  test("reports a full disk, loses nothing, and recovers when there is space again", async ({ skip }) => {
    const mount = createTemporaryFolder();
    const mounted = spawnSync("mount", ["-t", "tmpfs", "-o", "size=3m", "tmpfs", mount]).status === 0;
    skip(!mounted, "a real full disk needs a tmpfs, which only root can mount");
    onTestFinished(() => {
      spawnSync("umount", ["-l", mount]);
    });
    const path = join(mount, "registry.db");
    const store = await openStore(path);
    let kept = 0;
    const fill = (length: number): void => {
      for (;;) {
        const changes = Array.from({ length }, (_change, at) => save(newNumberedCluster(kept + at + 1)));
        store.commit(changes, kept + length + 1);
        kept += length;
      }
    };
    // A large batch already fails while single tokens still fit.
    expect(() => fill(100)).toThrow("the disk is full");
    const full = await catchEnvironmentError(Promise.resolve(1).then(fill));
    expect(full.code).toBe("disk_full");
    expect(full.message).toContain("the disk is full");
    expect(kept).toBeGreaterThan(100);
    expect((await catchEnvironmentError(store.checkWritable())).code).toBe("disk_full");
    expect(store.index).toBe(kept + 1);
    expect(store.load(newNumberedCluster(kept).token)).toEqual(newNumberedCluster(kept));
    expect(store.load(newNumberedCluster(kept + 1).token)).toBeUndefined();

    expect(spawnSync("mount", ["-o", "remount,size=30m", mount]).status).toBe(0);
    await store.checkWritable();
    store.commit([save(newNumberedCluster(kept + 1))], kept + 2);
    await store.close();
    const again = await openStore(path);
    expect(again.index).toBe(kept + 2);
    expect(await again.stats()).toMatchObject({ clusters: kept + 1 });
  });

  test("reports a read-only file system, and opens once it is writable again", async ({ skip }) => {
    const mount = createTemporaryFolder();
    const mounted = spawnSync("mount", ["-t", "tmpfs", "-o", "size=8m", "tmpfs", mount]).status === 0;
    skip(!mounted, "a read-only file system needs a tmpfs, which only root can mount");
    onTestFinished(() => {
      spawnSync("umount", ["-l", mount]);
    });
    const path = join(mount, "registry.db");
    const store = await openStore(path);
    const cluster = withRegistrations(newCluster(3), request(1));
    store.commit([save(cluster)], 3);
    await store.close();
    rmSync(`${path}-wal`, { force: true });
    expect(spawnSync("mount", ["-o", "remount,ro", mount]).status).toBe(0);
    const error = await catchEnvironmentError(openSqliteRegistry(path));
    expect(error.code).toBe("registry_read_only");
    expect(spawnSync("mount", ["-o", "remount,rw", mount]).status).toBe(0);
    expect((await openStore(path)).load(cluster.token)).toEqual(cluster);
  });
});

// A disk that loses its power under a running service causes these errors, although the file is intact.
test.each(["SQLITE_CORRUPT", "SQLITE_NOTADB"])("%s advises a restart before a restore", (code) => {
  const error = toEnvironmentError(Object.assign(new Error("failed"), { code }), "registry.db");
  expect(String(error)).toMatch(
    /check .*the disk.* restart the service; only if .* restore it from a backup/,
  );
});
