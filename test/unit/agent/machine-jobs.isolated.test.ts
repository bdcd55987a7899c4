/** A real machine passes its settings on to the jobs for recoveries and backups. */

import { readdirSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, test, vi } from "vitest";
import { runBackupJob, runJob } from "#agent/backup/jobs/run-job.ts";
import { keepBackingUp } from "#agent/backup/keep-backing-up.ts";
import { scanDatabase } from "#agent/member/data/scan-database.ts";
import { getAppliedPieces } from "#agent/rules/backups/restore-target.ts";
import { LEFT_KEY } from "#agent/rules/membership/cluster-keys.ts";
import type { AgentContext, BackupKeeper } from "#agent/state/agent-context.ts";
import { deriveBackupKeys } from "#backup/backup-format.ts";
import { openDestination } from "#backup/backup-store.ts";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { must } from "#lib/assert.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { buildPut } from "#test/unit/etcd-core/state/mvcc/support/requests.ts";
import { runInProcess } from "./backup/jobs/run-in-process.ts";
import {
  createDatabase,
  KEY,
  NEW_CLUSTER,
  OLD_CLUSTER,
  openDisk,
  RUNNING,
  storeMember,
} from "./backup/jobs/stored-machine.ts";
import { StoredChains } from "./backup/pieces/stored-chain.ts";
import { openMachine, readJoin, SERVICE } from "./open-machine.ts";

vi.mock("#agent/backup/jobs/run-job.ts");

const HISTORY = { applied: [{ put: buildPut("a") }], pending: [{ put: buildPut(LEFT_KEY, "a1") }] };
const OTHER_KEY = new TokenKey();

beforeEach(() => {
  vi.mocked(runJob).mockImplementation(runInProcess);
  vi.mocked(runBackupJob).mockImplementation(runInProcess);
});

async function openChains(folder: string, key: TokenKey): Promise<StoredChains> {
  return new StoredChains(await openDestination(folder), deriveBackupKeys(key));
}

test("a recovery returns to data that was moved aside with its separate log", async () => {
  const { location } = await storeMember({ ...HISTORY, walDir: join(createTemporaryFolder(), "wal") });
  const disk = openDisk(location);
  disk.moveAside("a test");
  const [aside] = await disk.inspectAside(RUNNING);
  expect(aside).toMatchObject({ clusterId: formatId(OLD_CLUSTER.id), contents: { revision: 2 } });
  expect(
    await disk.build(
      { cluster: NEW_CLUSTER, revision: 2e12, source: { type: "data", folder: aside?.folder } },
      RUNNING,
    ),
  ).toEqual(["a1"]);
  disk.install();
  expect(disk.readData()).toMatchObject({
    clusterId: formatId(NEW_CLUSTER.id),
    members: [{ name: "default" }],
  });
  expect(readdirSync(join(location.dataDir, "agent"))).toEqual([]);
});

test("an inspection is repeated only when a file has changed", async () => {
  const { location, db } = await storeMember(HISTORY);
  const disk = openDisk(location);
  expect(await disk.inspectData(RUNNING)).toBe(await disk.inspectData(RUNNING));
  truncateSync(db, 9000);
  expect(await disk.inspectData(RUNNING)).toHaveProperty("damage");
});

test("a restore applies another cluster's pieces up to its revision, and saves the current state in --backup-to", async () => {
  const origin = { location: createTemporaryFolder(), keys: deriveBackupKeys(OTHER_KEY) };
  const other = await openChains(origin.location, OTHER_KEY);
  await other.addPiece(await other.addBackup(1, {}, await createDatabase([])), 2, 9);
  const { dataDir } = (await storeMember(HISTORY)).location;
  const { disk } = openMachine(readJoin(`--data-dir=${dataDir} --backup-to=${createTemporaryFolder()}`));

  const listed = await disk.listBackups(origin, RUNNING, {
    target: { time: "latest", revision: 7 },
    readsPieces: true,
  });
  const backup = must(listed?.[0], () => "no backup was listed");
  await disk.fetchBackup(backup.name, origin, RUNNING, getAppliedPieces(backup));
  expect(scanDatabase(join(dataDir, "agent/work/backup.db")).revision).toBe(7);

  const name = await disk.backUpStopped({ generation: 4, revision: 2 }, RUNNING);
  expect(await disk.listBackups(undefined, RUNNING)).toMatchObject([{ name, generation: 4, revision: 2 }]);
});

test("a running member prunes by --backup-keep, but spares a held backup and ignores the previous secret's", async () => {
  const folder = createTemporaryFolder();
  const previous = await openChains(folder, OTHER_KEY);
  await previous.addBackup(1);
  const own = await openChains(folder, KEY);
  const held = await own.addBackup(2);
  await own.addBackup(3);
  const newest = await own.addBackup(4);
  const { settings } = readJoin(
    `--data-dir=${createTemporaryFolder()} --backup-to=${folder} --backup-keep=1`,
    {
      QUORATE_PREVIOUS_JOIN_URL: formatJoinUrl(SERVICE, OTHER_KEY),
    },
  );
  let listed: unknown;
  const backups: BackupKeeper = {
    async run(worker, { keep, clusterId }) {
      await worker.prune({ saved: newest.name, keep, facts: { endedIds: [], heldNames: [held.name] } });
      listed = await worker.list({ clusterId, limit: 9 });
    },
  };
  await keepBackingUp(settings, { backups } as AgentContext, { clusterId: "c1", memberId: "a1" }, RUNNING);
  expect(listed).toMatchObject([{ revision: 4 }, { revision: 2 }]);
  expect(await previous.backups.list()).toHaveLength(1);
});
