/** The methods that run no job. machine-jobs.isolated.test.ts and jobs.slow.test.ts have the others. */
import { mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { fetchBackup, listBackups } from "#agent/backup/jobs/backup-jobs.ts";
import { backUpStopped } from "#agent/backup/jobs/replay-jobs.ts";
import { scanDatabase } from "#agent/member/data/scan-database.ts";
import { EMPTY_STATE } from "#agent/rules/agent-state.ts";
import { deriveBackupKeys } from "#backup/backup-format.ts";
import { getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { createWal, walExists } from "#etcd-core/wal/wal.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { buildPut } from "#test/unit/etcd-core/state/mvcc/support/requests.ts";
import { KEY, NEW_CLUSTER, openDisk, RUNNING, storeMember } from "../backup/jobs/stored-machine.ts";

test("an agent's state is private, and outlasts the member's data", async () => {
  const { location } = await storeMember({});
  const state = { ...EMPTY_STATE, attemptedGeneration: 4 };
  openDisk(location).writeState(state);
  openDisk(location).moveAside("a test");
  expect(openDisk(location).readState()).toEqual(state);
  expect(await openDisk(location).inspectData(RUNNING)).toBeUndefined();
  expect(statSync(join(location.dataDir, "agent")).mode & 0o777).toBe(0o700);
});

test.for(["", '{"attempts":1}'])("the state %j is an error until its file is moved away", (text) => {
  const dataDir = createTemporaryFolder();
  const disk = openDisk({ dataDir });
  disk.writeState(EMPTY_STATE);
  writeFileSync(join(dataDir, "agent/state.json"), text);
  expect(() => disk.readState()).toThrow(/is damaged.*move that file away/);
  rmSync(join(dataDir, "agent/state.json"));
  expect(disk.readState()).toEqual(EMPTY_STATE);
});

test("a machine that has registered but never started looks like neither a member nor a proxy", () => {
  const dataDir = createTemporaryFolder();
  mkdirSync(join(dataDir, "proxy"));
  const disk = openDisk({ dataDir });
  disk.prepareToJoin();
  expect(disk.mark.create()).toBe(openDisk({ dataDir }).mark.read());
  disk.mark.remove();
  expect(readdirSync(dataDir)).toEqual(["agent"]);
});

test("a founder whose log was never written to has no data, keeps its registration, and starts afresh", async () => {
  const location = { dataDir: createTemporaryFolder(), walDir: "" };
  const directory = getDataPaths(location).wal;
  const disk = openDisk(location);
  const nonce = disk.mark.create();
  const options = { directory, logger: silentLogger, unsafeNoFsync: true, segmentBytes: 8192 };
  await (await createWal(options, { nodeId: 1n, clusterId: 2n })).close();
  expect([disk.readData(), disk.readIdentity()]).toEqual([undefined, undefined]);
  disk.prepareToJoin();
  expect([walExists(directory), disk.mark.read()]).toEqual([false, nonce]);
});

test("a founder that has stored a term keeps its log, even if its registration mark is still there", async () => {
  const { location } = await storeMember({});
  const disk = openDisk(location);
  disk.mark.create();
  disk.prepareToJoin();
  expect(disk.readData()?.members).toHaveLength(1);
});

test("a database that cannot be read does not keep a member from starting, but a log that cannot be found does", async () => {
  const { location, snapshots } = await storeMember({ applied: [{}] });
  mkdirSync(join(snapshots, "v3-0000000000000001.sqlite"));
  expect(Object.keys(openDisk(location).readData() ?? {})).toEqual([
    "clusterId",
    "memberId",
    "members",
    "path",
  ]);
  rmSync(join(snapshots, "v3-0000000000000001.sqlite"), { recursive: true });
  const misplaced = openDisk({ ...location, walDir: createTemporaryFolder() });
  expect(misplaced.readData()).toMatchObject({
    isUnreadable: true,
    damage: expect.stringContaining("no log") as string,
  });
});

test("the log's free space is measured only if its folder is on another file system", () => {
  const dataDir = createTemporaryFolder();
  expect(openDisk({ dataDir }).getFreeWalBytes()).toBeUndefined();
  expect(
    openDisk({ dataDir, walDir: join(createTemporaryFolder(), "wal") }).getFreeWalBytes(),
  ).toBeUndefined();
  expect(openDisk({ dataDir, walDir: "/dev/not/yet/created" }).getFreeWalBytes()).toBeTypeOf("number");
});

test("trying the moves of a recovery leaves the data and its folders as they were", async () => {
  const logDisk = createTemporaryFolder();
  const { location } = await storeMember({ walDir: join(logDisk, "wal") });
  const disk = openDisk(location);
  disk.prepareToJoin();
  const list = () => [location.dataDir, logDisk].map((folder) => readdirSync(folder, { recursive: true }));
  const before = list();
  await disk.tryMoves(RUNNING);
  expect(list()).toEqual(before);
});

test("trying the moves finds that no log can be created", async () => {
  const disk = openDisk({ dataDir: createTemporaryFolder(), walDir: "/dev/null/wal" });
  await expect(disk.tryMoves(RUNNING)).rejects.toThrow("cannot move the member's data");
});

test("a build only accepts a folder that the machine has moved aside", async () => {
  const source = { type: "data", folder: "aside-1/../.." } as const;
  const building = openDisk({ dataDir: createTemporaryFolder() }).build(
    { source, cluster: NEW_CLUSTER, revision: 9 },
    RUNNING,
  );
  await expect(building).rejects.toThrow("has no folder");
});

test("a stopped member's backup has the writes that are only in its log", async () => {
  const history = { applied: [{ put: buildPut("a") }], pending: [{ put: buildPut("b") }] };
  const { location: data } = await storeMember(history);
  const store = { location: createTemporaryFolder(), keys: deriveBackupKeys(KEY) };
  const workFolder = createTemporaryFolder();
  const name = await backUpStopped({ ...store, data, workFolder, generation: 1, revision: 2 });
  expect(await listBackups(store)).toMatchObject([{ name, isOfStoppedMember: true }]);
  const file = join(workFolder, "fetched.db");
  await fetchBackup({ ...store, name, file });
  expect(scanDatabase(file).revision).toBe(3);
});
