import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { REGISTRY_FILE } from "#discovery/config/serve-flags.ts";
import { copyRegistry } from "#discovery/registry/copy/copy-registry.ts";
import { SqliteTarget } from "#discovery/registry/copy/sqlite-copy.ts";
import type { Registry } from "#discovery/registry/registry.ts";
import { openBackupSocket } from "#discovery/registry/sqlite/backup-socket.ts";
import { openSqliteRegistry } from "#discovery/registry/sqlite/open-sqlite.ts";
import { backUpSqlite } from "#discovery/registry/sqlite/sqlite-backup.ts";
import type { SqliteRegistry } from "#discovery/registry/sqlite/sqlite-registry.ts";
import type { TokenCluster } from "#discovery/rules/cluster.ts";
import { isCluster, toDeletionTombstone } from "#discovery/rules/token-state.ts";
import { getErrorMessage } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { Random } from "#test/sim/random.ts";
import { crashAtEveryStep } from "#test/support/crash-at-every-step.ts";
import { createFolderStorage } from "#test/support/folder-storage.ts";
import { SEED } from "#test/support/seed.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { ETCD, SQLITE } from "./support/crashable-store.ts";
import { NOW, rules } from "./support/make.ts";
import { newNumberedCluster, save } from "./support/numbered.ts";
import { crashDuringCopy, crashDuringExpiry } from "./support/registry-crashes.ts";
import { RegistryHistory, type VisibleTokens } from "./support/registry-history.ts";

const getRegistryPath = (folder: string): string => join(folder, REGISTRY_FILE);

/** Opens a registry as `quorate serve` does, so that `quorate registry backup` can reach it. */
async function serve(folder: string): Promise<Registry> {
  const store = await openSqliteRegistry(getRegistryPath(folder));
  const socket = await openBackupSocket(store, getRegistryPath(folder), silentLogger);
  onTestFinished(() => socket.close());
  return store;
}

async function backUp(folder: string): Promise<Registry> {
  const backup = createTemporaryFolder();
  await backUpSqlite(getRegistryPath(folder), getRegistryPath(backup));
  return SQLITE.open(backup);
}

test("a crash or a backup at any step of the expiry in SQLite shows the same tokens", async () => {
  expect(await crashDuringExpiry(SQLITE, backUp, createTemporaryFolder(), serve)).toContain("forgot 1");
});

test.for([
  ["SQLite to SQLite", () => crashDuringCopy(SQLITE, SQLITE)],
  ["SQLite to etcd", () => crashDuringCopy(SQLITE, ETCD)],
  ["etcd to SQLite", () => crashDuringCopy(ETCD, SQLITE)],
] as const)(
  "a copy from %s is complete or unusable after a crash at any step, and can be repeated",
  async ([, run]) => {
    expect((await run()).length).toBeGreaterThan(3);
  },
);

test("a service starts empty beside an unfinished copy once the file that its error names is deleted", async () => {
  const folder = createTemporaryFolder();
  const target = await SQLITE.openTarget(folder);
  const crashed = createFolderStorage(folder).freeze()();
  await target.close?.();
  const advice = await SQLITE.open(crashed).then(() => "", getErrorMessage);
  rmSync(/delete (\S+)$/.exec(advice)?.[1] ?? "");
  const registry = await SQLITE.open(crashed);
  expect(await registry.stats()).toHaveProperty("clusters", 0);
  await registry.close();
});

test.for(["a running service", "a stopped service", "etcd"] as const)(
  "a backup of %s leaves the old or the new backup after a crash at any step, and can be repeated",
  async (source) => {
    const history = new RegistryHistory();
    const data = createTemporaryFolder();
    const backups = createTemporaryFolder();
    const etcd = ETCD.create();
    const open = {
      "a running service": serve,
      "a stopped service": SQLITE.open,
      etcd: () => ETCD.open(etcd),
    };
    const takeBackup = (folder: string): Promise<unknown> =>
      source === "etcd"
        ? copyRegistry({
            isLive: true,
            openSource: () => ETCD.openSource(etcd),
            openTarget: () => SqliteTarget.open(getRegistryPath(folder), "backup", 1),
          })
        : backUpSqlite(getRegistryPath(data), getRegistryPath(folder));
    const restore = async (folder: string): Promise<VisibleTokens> => {
      const restored = ETCD.create();
      const openSource = () => SQLITE.openSource(folder);
      await copyRegistry({ isLive: false, openSource, openTarget: () => ETCD.openTarget(restored) });
      return history.restart(await ETCD.open(restored));
    };

    let discovery = await history.start(await open[source](data));
    await history.writePast(discovery);
    if (source === "a stopped service") await discovery.close();
    await takeBackup(backups);
    const older = history.model();
    if (source === "a stopped service") discovery = await history.start(await SQLITE.open(data));
    for (let count = 0; count < 5; count++) await history.sendRequest(discovery);
    if (source === "a stopped service") await discovery.close();
    const newer = history.model();

    let allowed = older;
    await crashAtEveryStep({
      storage: createFolderStorage(backups),
      model: () => allowed,
      async run() {
        allowed = [...older, ...newer];
        await takeBackup(backups);
        allowed = newer;
      },
      crashed: {
        "a restore": restore,
        "the next backup": async (copy) => {
          const before = await restore(copy);
          await takeBackup(copy);
          expect([await restore(copy)]).toEqual(newer);
          return before;
        },
      },
    });
    await discovery.close();
  },
);

test("every token can be found after a crash at any step of creating, deleting and forgetting tokens", async () => {
  const random = new Random(SEED);
  const open = (folder: string) => openSqliteRegistry(getRegistryPath(folder));
  const clusters = Array.from({ length: 24 }, (_, at) => newNumberedCluster(at + 1));
  const read = (store: SqliteRegistry): string[] =>
    clusters.map(({ token }) => {
      const state = store.load(token);
      return state === undefined ? "unknown" : isCluster(state) ? "live" : "deleted";
    });
  const restart = async (folder: string): Promise<string[]> => {
    const restarted = await open(folder);
    const found = read(restarted);
    await restarted.close();
    return found;
  };

  const folder = createTemporaryFolder();
  const store = await open(folder);
  let allowed = [clusters.map(() => "unknown")];
  await crashAtEveryStep({
    storage: createFolderStorage(folder),
    model: () => allowed,
    async run(step) {
      const change = async (next: (state: string, cluster: TokenCluster) => string, work: () => unknown) => {
        const [before = []] = allowed;
        const after = clusters.map((cluster, at) => next(before[at] ?? "", cluster));
        allowed = [before, after];
        await work();
        allowed = [after];
        await step();
      };
      for (const created of clusters) {
        const index = created.createdIndex;
        await change(
          (state, cluster) => (cluster === created ? "live" : state),
          () => store.commit([save(created)], index),
        );
        if (!random.chance(400)) continue;
        const before = random.pick(clusters.filter((_, at) => allowed[0]?.[at] === "live"));
        const tombstone = toDeletionTombstone(rules(), before, NOW);
        await change(
          (state, cluster) => (cluster === before ? "deleted" : state),
          () => store.commit([save(tombstone, before)], index),
        );
        if (random.chance(500))
          await change(
            (state) => (state === "deleted" ? "unknown" : state),
            () => store.forget(tombstone.forgetAt, clusters.length),
          );
      }
    },
    running: { "the store": () => read(store) },
    crashed: {
      "a restart": restart,
    },
  });
  await store.close();
});

test("a new registry has no schema or all of it, after a crash at any step of the first start", async () => {
  const readSchema = (folder: string): unknown[] => {
    if (!existsSync(getRegistryPath(folder))) return [0];
    const db = new Database(getRegistryPath(folder));
    const schema = db.prepare("SELECT sql FROM sqlite_schema ORDER BY name").pluck().all();
    const version = db.pragma("user_version", { simple: true });
    db.close();
    return [version, ...schema];
  };
  const folder = createTemporaryFolder();
  const migrated = createTemporaryFolder();
  await (await openSqliteRegistry(getRegistryPath(migrated))).close();
  const schemas = [readSchema(folder), readSchema(migrated)];

  await crashAtEveryStep({
    storage: createFolderStorage(folder),
    model: () => [[]],
    run: async () => (await openSqliteRegistry(getRegistryPath(folder))).close(),
    crashed: {
      "a restart": async (copy) => {
        expect(schemas).toContainEqual(readSchema(copy));
        const store = await openSqliteRegistry(getRegistryPath(copy));
        const { states } = await store.scan(undefined);
        await store.close();
        expect(readSchema(copy)).toEqual(schemas[1]);
        return states.map(({ token }) => token);
      },
    },
  });
});
