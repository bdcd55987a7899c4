/**
 * Crashes the multi-step operations on a member's files at every step. Threads are switched off, as they are after an
 * upgrade, and so are child processes, so that every operation happens where `createFolderStorage` sees it.
 */
import { copyFileSync, cpSync, existsSync, readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, test, vi } from "vitest";
import { type BuildInput, buildCluster } from "#agent/backup/jobs/replay-jobs.ts";
import { listAside, locateAside } from "#agent/member/data/data-location.ts";
import { EMPTY_STATE } from "#agent/rules/agent-state.ts";
import { copyMember } from "#cli/ctl/commands/backup.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { hasMemberData } from "#etcd-core/data-dir/has-member-data.ts";
import { restoreMember } from "#etcd-core/data-dir/restore-member.ts";
import { defragmentFile } from "#etcd-core/storage/defragment-file.ts";
import { exportForEtcd, exportSnapshot } from "#etcd-core/storage/export-backend.ts";
import { findNewestGeneration, getGenerationPath, removeGeneration } from "#etcd-core/storage/generations.ts";
import { checkSnapshotHash } from "#etcd-core/storage/snapshot-file.ts";
import { walExists } from "#etcd-core/wal/wal.ts";
import { hasCode } from "#lib/errors.ts";
import { isUpgraded } from "#lib/start-thread.ts";
import { Random } from "#test/sim/random.ts";
import { crashAtEveryStep } from "#test/support/crash-at-every-step.ts";
import { createFolderStorage } from "#test/support/folder-storage.ts";
import { SEED } from "#test/support/seed.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { openV3 } from "#test/support/v3-state.ts";
import { NEW_CLUSTER, openDisk, RUNNING } from "#test/unit/agent/backup/jobs/stored-machine.ts";
import { buildDelete, buildPut, buildTxn, putOp } from "#test/unit/etcd-core/state/mvcc/support/requests.ts";
import {
  drawWrites,
  loadSnapshot,
  type Request,
  readState,
  takeSnapshot,
  type V3State,
} from "#test/unit/etcd-core/state/support/v3-model.ts";
import { CLUSTER, readMember, StoredMember } from "./stored-member.ts";

vi.mock("#lib/start-thread.ts", { spy: true });
vi.mock("#agent/backup/jobs/run-job.ts", async (original) => ({
  ...(await original<object>()),
  runJob: (_name: "buildCluster", input: BuildInput) => buildCluster(input),
}));
// The check of a received file needs a child process, which an upgraded node does not start.
vi.mock("#etcd-core/storage/transfer/check-received.ts", async (original) => {
  const { findDefect } = await original<typeof import("#etcd-core/storage/transfer/check-received.ts")>();
  const checkReceived: (file: Parameters<typeof findDefect>[0]) => Promise<void> = (file) =>
    Promise.resolve(expect(findDefect(file)).toBeUndefined());
  return { checkReceived };
});
// Every start reads the unused space of the log's last segment, which is normally 64 MB.
vi.mock("#etcd-core/wal/file-wal.ts", async (original) => ({
  ...(await original<object>()),
  SEGMENT_BYTES: 4096,
}));
beforeEach(() => {
  vi.mocked(isUpgraded).mockReturnValue(true);
});

const random = new Random(SEED);
const drawSome = (count: number): Promise<Request[]> => drawWrites(random.below(2 ** 30), count);
const compaction = (revision: number): Request => ({ compaction: { revision: BigInt(revision) } });
const readSnapshot = (bytes: Uint8Array): Promise<V3State> => readState(openV3(loadSnapshot(bytes)));

/** Returns a running member with a random history, a snapshot, and a compaction that has only begun. */
async function startMember(): Promise<{ dataDir: string; snap: string; member: StoredMember }> {
  const dataDir = createTemporaryFolder();
  const member = await StoredMember.found(dataDir);
  for (const name of ["kept", "deleted"])
    await member.write({ authUserAdd: { name, password: name } }, { authRoleAdd: { name } });
  await member.write({ put: buildPut("deleted", "old") }, ...(await drawSome(15)), {
    deleteRange: buildDelete("deleted"),
  });
  await member.write({ put: buildPut("kept") });
  await member.write(compaction(member.model.revision));
  for (let slices = random.between(2, 4); slices > 0; slices -= 1) member.machine.kv.compactSlice(1);
  await member.cutLog();
  await member.write(
    ...(await drawSome(2)),
    { authUserDelete: { name: "deleted" } },
    { authRoleDelete: { role: "deleted" } },
  );
  return { dataDir, snap: join(dataDir, "member/snap"), member };
}

/** The first start completes or undoes what was interrupted, and the second shows that it left a sound directory. */
async function restartTwice(dataDir: string): Promise<V3State> {
  const first = await readMember(dataDir);
  expect(readdirSync(join(dataDir, "member/snap")).filter((name) => name.startsWith("tmp"))).toEqual([]);
  expect(await readMember(dataDir)).toEqual(first);
  return first;
}

async function crashRunning(work: (member: StoredMember) => Promise<void>): Promise<string> {
  const { dataDir, member } = await startMember();
  const steps = await crashAtEveryStep({
    storage: createFolderStorage(dataDir),
    run: async (step) => {
      await work(member);
      await step("the work has ended");
      await member.close();
    },
    model: () => member.allowed,
    running: {
      "the running member": () => readState(member.machine),
      "a snapshot": async () => readSnapshot(await takeSnapshot(member.machine)),
    },
    crashed: { "a restart": restartTwice },
  });
  return steps.join("\n");
}

async function crashStopped(dataDir: string, member: StoredMember, run: () => unknown): Promise<string> {
  const steps = await crashAtEveryStep({
    storage: createFolderStorage(dataDir),
    run,
    model: () => member.allowed,
    crashed: { "a restart": restartTwice },
  });
  return steps.join("\n");
}

/** Leaves the directory as etcd would: with `db` as its only database. */
async function handOverToEtcd(snap: string): Promise<void> {
  await exportForEtcd(snap);
  removeGeneration(snap, findNewestGeneration(snap));
}

test("a compaction in SQLite survives a crash after every commit", async () => {
  const steps = await crashRunning(async ({ machine }) => {
    while (machine.kv.compactSlice(1)) machine.backend.commit();
    await machine.backend.makeDurable();
  });
  expect(steps).toMatch(/changed .*sqlite-wal\nchanged .*sqlite-wal/);
});

test("cutting the log loses no acknowledged write at any step", async () => {
  const steps = await crashRunning(async (member) => {
    await member.write(...(await drawSome(1)));
    await member.cutLog();
    await member.write(...(await drawSome(1)));
  });
  expect(steps).toMatch(/removed member\/wal\/.*\.wal/);
  expect(steps).toMatch(/removed member\/snap\/.*\.snap/);
});

test.for(["bbolt", "sqlite"] as const)(
  "a leader's %s snapshot is installed completely or not at all",
  async (format) => {
    const steps = await crashRunning(async (member) => {
      const missed = [
        { put: buildPut("missed") },
        ...(await drawSome(10)),
        compaction(member.model.revision + 1),
      ];
      await member.receiveSnapshot(missed, random.below(5), format);
      await member.write(...(await drawSome(1)));
    });
    expect(steps).toMatch(/created member\/snap\/v3-0+2\.sqlite/);
  },
);

test.for([
  ["in place", true],
  ["as a copy", false],
] as const)("a leader that sends its SQLite file %s loses nothing at any step", async ([, isInPlace]) => {
  const steps = await crashRunning(async (member) => {
    // Only a view on its own thread reads in place.
    vi.mocked(isUpgraded).mockReturnValue(!isInPlace);
    const view = member.machine.backend.takeView(true);
    const stream = await view.streamSqliteFile?.();
    vi.mocked(isUpgraded).mockReturnValue(true);
    expect(stream?.isInPlace).toBe(isInPlace);
    for await (const _ of stream?.chunks ?? []) await member.write(...(await drawSome(1)));
    view.close();
  });
  expect(steps).toMatch(
    isInPlace ? /changed member\/snap\/v3-0+1\.sqlite(?!-)/ : /created member\/snap\/tmp-/,
  );
});

test("defragmenting a running member loses nothing at any step", async () => {
  const steps = await crashRunning(async (member) => {
    await member.machine.backend.defragment();
    await member.write(...(await drawSome(1)));
  });
  expect(steps).toMatch(/removed member\/snap\/v3-0+1\.sqlite/);
});

test("a large transaction is stored completely or not at all", async () => {
  const steps = await crashRunning(async (member) => {
    // The changes reach the database's writer in several chunks.
    const puts = ["a", "b", "c"].map((key) => putOp(key, key.repeat(150_000)));
    await member.write({ txn: buildTxn(puts) }, { deleteRange: buildDelete("a", "d") });
    await member.machine.backend.makeDurable();
  });
  expect(steps).toMatch(/changed .*sqlite-wal/);
});

test("the first start of a member can be cut short at any step", async () => {
  const dataDir = createTemporaryFolder();
  const empty = await readState(openV3());
  const steps = await crashAtEveryStep({
    storage: createFolderStorage(dataDir),
    run: () => readMember(dataDir),
    model: () => [empty],
    crashed: { "a restart": restartTwice },
  });
  expect(steps.join("\n")).toMatch(/created member\/wal,/);
});

test("importing etcd's database can be cut short at any step", async () => {
  const { dataDir, snap, member } = await startMember();
  await member.close();
  await handOverToEtcd(snap);
  expect(await crashStopped(dataDir, member, () => readMember(dataDir))).toContain("db.imported-by-quorate");
});

test("exporting the database for etcd can be cut short at any step", async () => {
  const { dataDir, snap, member } = await startMember();
  await member.close();
  // The export also converts a received database.
  copyFileSync(
    getGenerationPath(snap, findNewestGeneration(snap)),
    join(snap, "00000000000000ff.snap.sqlite"),
  );
  const steps = await crashStopped(dataDir, member, () => exportForEtcd(snap));
  expect(steps).toContain("created member/snap/db");
  expect(steps).toContain("created member/snap/00000000000000ff.snap.db");
});

test.each(["quorate", "etcd"])(
  "defragmenting a stopped %s member can be cut short at any step",
  async (kind) => {
    const { dataDir, snap, member } = await startMember();
    await member.close();
    if (kind === "etcd") await handOverToEtcd(snap);
    expect(await crashStopped(dataDir, member, () => defragmentFile(snap))).toContain("member/snap/");
  },
);

test("an exported snapshot is complete as soon as it has its name", async () => {
  const { snap, member } = await startMember();
  await member.close();
  const folder = createTemporaryFolder();
  const read = async (copy: string): Promise<V3State | "no file"> => {
    const path = join(copy, "snapshot.db");
    if (!existsSync(path)) return "no file";
    await checkSnapshotHash(path);
    return readSnapshot(readFileSync(path));
  };
  await crashAtEveryStep({
    storage: createFolderStorage(folder),
    run: () => exportSnapshot(snap, join(folder, "snapshot.db")),
    model: () => ["no file" as const, member.model.state],
    crashed: { "reading the snapshot": read },
  });
  expect(await read(folder)).toEqual(member.model.state);
});

/**
 * Creates a data directory, and crashes at every step. The directory must then either hold all the data, or be
 * recognisably unfinished.
 * @returns the state of a member that starts from the finished directory.
 */
async function crashCreating(
  expected: V3State,
  create: (dataDir: string) => Promise<unknown>,
  ...flags: string[]
): Promise<V3State | "unfinished"> {
  const dataDir = createTemporaryFolder();
  const start = async (copy: string): Promise<V3State | "unfinished"> => {
    try {
      if (!hasMemberData({ dataDir: copy, walDir: "" })) return "unfinished";
    } catch (error) {
      if (!hasCode(error, "log_gone")) throw error;
      // Follow the advice in the error message.
      rmSync(join(copy, "member"), { recursive: true });
      await create(copy);
    }
    return readMember(copy, ...flags);
  };
  await crashAtEveryStep({
    storage: createFolderStorage(dataDir),
    run: () => create(dataDir),
    model: () => ["unfinished" as const, expected],
    crashed: { "a start": start },
  });
  return start(dataDir);
}

test("a restore that is cut short never starts with part of the data", async () => {
  const { snap, member } = await startMember();
  await member.close();
  const { path } = await exportSnapshot(snap, join(createTemporaryFolder(), "snapshot.db"));
  const started = await crashCreating(member.model.state, (dataDir) => {
    const walDir = join(dataDir, "member/wal");
    return restoreMember({ path, founded: CLUSTER, name: "default", dataDir, walDir, bumpTo: undefined });
  });
  expect(started).toEqual(member.model.state);
});

test("a copy by `ctl backup` that is cut short never starts with part of the data", async () => {
  const { dataDir, member } = await startMember();
  await member.close();
  const from = getDataPaths({ dataDir, walDir: "" });
  const started = await crashCreating(
    member.model.state,
    (backupDir) => copyMember(from, getDataPaths({ dataDir: backupDir, walDir: "" })),
    "--force-new-cluster",
  );
  expect(started).toEqual(member.model.state);
});

test("a restore with a separate --wal-dir never starts with part of the data", async () => {
  const { snap, member } = await startMember();
  await member.close();
  const { path } = await exportSnapshot(snap, join(createTemporaryFolder(), "snapshot.db"));
  const locate = (root: string) => ({ dataDir: join(root, "data"), walDir: join(root, "wal") });
  const root = createTemporaryFolder();
  const start = (copy: string): Promise<V3State> | "unfinished" => {
    const { dataDir, walDir } = locate(copy);
    return walExists(walDir) ? readMember(dataDir, `--wal-dir=${walDir}`) : "unfinished";
  };
  await crashAtEveryStep<string, V3State | "unfinished">({
    storage: createFolderStorage(root),
    run: () => restoreMember({ path, founded: CLUSTER, name: "default", ...locate(root), bumpTo: undefined }),
    model: () => ["unfinished" as const, member.model.state],
    crashed: { "a start": start },
  });
  expect(await start(root)).toEqual(member.model.state);
});

test.for(["data/member/wal", "wal"])(
  "a recovery that is cut short leaves the old or the new cluster, and keeps the old data (log in %s)",
  async (walPath) => {
    const { dataDir, member } = await startMember();
    // The last writes stay in the log alone, as after `kill -9`.
    await member.write({ put: buildPut("only in the log") });
    member.machine.backend.stopCommitting();
    await member.close();
    const root = createTemporaryFolder();
    cpSync(dataDir, join(root, "data"), { recursive: true });
    renameSync(join(root, "data/member/wal"), join(root, walPath));
    const locate = (folder: string) => ({ dataDir: join(folder, "data"), walDir: join(folder, walPath) });
    const { state } = member.model;
    const oldCluster = { clusterId: formatId(CLUSTER.id), keys: state.keys, aside: [] as V3State[] };
    const newCluster = { clusterId: formatId(NEW_CLUSTER.id), keys: state.keys, aside: [state] };
    let allowed = [oldCluster];

    /** Does what an agent does at its start. */
    const restart = async (copy: string): Promise<typeof oldCluster> => {
      const own = locate(copy);
      const disk = openDisk(own);
      if (disk.readState().founding === "install") disk.install();
      else disk.discard();
      const { keys } = await readMember(own.dataDir, `--wal-dir=${own.walDir}`);
      const aside: V3State[] = [];
      for (const old of listAside(own).map((folder) => locateAside(own, folder)))
        if (hasMemberData(old)) aside.push(await readMember(old.dataDir, `--wal-dir=${old.walDir}`));
      return { clusterId: disk.readIdentity()?.clusterId ?? "none", keys, aside };
    };
    const steps = await crashAtEveryStep({
      storage: createFolderStorage(root),
      run: async () => {
        const disk = openDisk(locate(root));
        disk.writeState({ ...EMPTY_STATE, attemptedGeneration: 2 });
        await disk.build({ source: { type: "data" }, cluster: NEW_CLUSTER, revision: 2e12 }, RUNNING);
        allowed = [oldCluster, newCluster];
        disk.writeState({ ...EMPTY_STATE, founding: "install" });
        allowed = [newCluster];
        disk.install();
        disk.writeState({ ...EMPTY_STATE, founding: "start" });
      },
      model: () => allowed,
      crashed: { "a restart": restart },
    });
    expect(steps.join("\n")).toContain("created data/agent/staged/member/snap/db");
  },
);
