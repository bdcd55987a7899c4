import { existsSync, readdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { encryptedFormat } from "#agent/backup/backup-format.ts";
import { BackupStore } from "#agent/backup/backup-store.ts";
import { DirectoryDestination } from "#agent/backup/directory-destination.ts";
import { readPosition } from "#agent/member/data/read-position.ts";
import { RecoveryFolder } from "#agent/member/data/recovery-folder.ts";
import { BboltReader } from "#etcd/bbolt/reader.ts";
import { lockDataDir } from "#etcd/data-dir/data-dir-lock.ts";
import { dataPaths } from "#etcd/data-dir/data-paths.ts";
import { foundCluster } from "#etcd/members/founding.ts";
import { latin1Of } from "#lib/bytes/latin1.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { restoreMember } from "#node/member/data/restore-member.ts";
import { report } from "#test/discovery/support/signed-messages.ts";
import { fill, writeBbolt } from "#test/node/storage/support/files.ts";
import { nodeConfig } from "#test/support/node-config.ts";
import { temporaryFolder } from "#test/support/temporary-folder.ts";
import { AlarmType, encodeAlarmMember } from "#wire/proto/gen/rpc.ts";
import { TokenKey } from "#wire/signed/token-key.ts";

const key = new TokenKey();
const FIRST_REVISION = 2e12;

/** A stopped member at revision 100, with an alarm. Each `open` stands for a new process. */
async function survivor(hasWalDir = false) {
  const root = temporaryFolder();
  const config = { ...nodeConfig(), dataDir: join(root, "data"), walDir: hasWalDir ? join(root, "wal") : "" };
  const [path, paths] = [join(root, "db"), dataPaths(config)];
  await writeBbolt(path, (backend) => {
    fill(100, 104)(backend);
    backend.put("alarm", "any", new Uint8Array());
  });
  const founded = foundCluster(new Map([["old", ["http://old:2380"]]]), "old");
  await restoreMember({
    path,
    founded,
    name: "old",
    dataDir: config.dataDir,
    walDir: paths.wal,
    bumpTo: undefined,
  });
  const open = (): RecoveryFolder =>
    new RecoveryFolder({ config, key, backups: () => Promise.resolve(undefined), logger: silentLogger });
  return { config, paths, open };
}

async function propose(folder: RecoveryFolder): Promise<string> {
  const { cluster } = await folder.stage(
    100,
    () => true,
    () => FIRST_REVISION,
  );
  folder.propose(report(0, 1, cluster));
  return cluster.clusterId;
}

test.for([false, true])(
  "staged data replaces a member's only when it is installed, and has no alarms (--wal-dir: %s)",
  async (hasWalDir) => {
    const { config, paths, open } = await survivor(hasWalDir);
    const folder = open();
    const old = folder.member();
    await propose(folder);
    folder.discard();
    expect([open().member(), open().proposal(), readdirSync(config.dataDir)]).toEqual([
      old,
      undefined,
      ["member"],
    ]);

    const clusterId = await propose(folder);
    folder.install();
    expect([open().member()?.clusterId, open().report()?.clusterId]).toEqual([clusterId, clusterId]);
    expect(open().position()?.revision).toBe(FIRST_REVISION);
    const [aside = "", ...rest] = readdirSync(config.dataDir).toSorted();
    expect([readPosition(join(config.dataDir, aside, "member/snap"), "0").revision, rest]).toEqual([
      100,
      ["member"],
    ]);
    const database = BboltReader.open(join(paths.snapshots, "db"));
    expect([[...database.items("alarm")].length, [...database.items("lease")].length]).toEqual([0, 1]);
    database.close();
  },
);

test("an installation that stops between the member's folder and its separate log is finished by the next start", async () => {
  const { config, paths, open } = await survivor(true);
  const folder = open();
  const clusterId = await propose(folder);
  writeFileSync(join(config.dataDir, "recovery/accepted"), "");
  folder.moveAside("test");
  renameSync(join(config.dataDir, "recovery/member"), paths.member);

  expect(open().proposal()).toMatchObject({ isAccepted: true, report: { clusterId } });
  open().install();
  expect([open().member()?.clusterId, open().position()?.revision]).toEqual([clusterId, FIRST_REVISION]);
  expect(existsSync(join(config.dataDir, "recovery"))).toBe(false);
});

test("a recovery refuses a data directory that is in use, and data that is too old, corrupt or damaged", async () => {
  const { config, paths, open } = await survivor();
  const lock = lockDataDir(config.dataDir);
  await expect(propose(open())).rejects.toThrow("is in use");
  lock.release();
  const folder = open();
  await expect(
    folder.stage(
      101,
      () => true,
      () => 1,
    ),
  ).rejects.toThrow("no longer has revision 101");
  folder.discard();
  const alarm = { memberId: BigInt(`0x${folder.member()?.memberId}`), alarm: AlarmType.corrupt };
  await writeBbolt(join(paths.snapshots, "db"), (backend) => {
    fill(100, 104)(backend);
    backend.put("alarm", latin1Of(encodeAlarmMember(alarm)), new Uint8Array());
  });
  expect(() => open().position()).toThrow("CORRUPT");
  writeFileSync(join(paths.snapshots, "db"), "garbage");
  expect(() => open().position()).toThrow("cannot use the database");
});

test("a failure of the backups names their location only in the log, because offers are public", async () => {
  const { config, paths } = await survivor();
  const logged: unknown[] = [];
  const logger = { ...silentLogger, warn: (_: string, fields?: object) => void logged.push(fields) };
  const find = (location: string): Promise<unknown> => {
    const store = new BackupStore(new DirectoryDestination(location), encryptedFormat(key));
    const folder = new RecoveryFolder({ config, key, backups: () => Promise.resolve(store), logger });
    return folder.findBackup(0, () => true);
  };
  await expect(find(join(paths.snapshots, "db"))).rejects.toThrow(/^cannot list the backups; see its log$/);
  expect(logged).toMatchObject([{ error: { message: expect.stringContaining(paths.snapshots) as string } }]);
  const name = encryptedFormat(key).nameOf({ time: 0, clusterId: "c1", generation: 1, revision: 1 });
  writeFileSync(join(config.dataDir, name), "damaged");
  await expect(find(config.dataDir)).rejects.toThrow(/^cannot fetch an intact backup; see its log$/);
});

test("a machine without data says that its backup location is empty, but does not publish the location", async () => {
  const config = { ...nodeConfig(), dataDir: temporaryFolder() };
  const store = new BackupStore(new DirectoryDestination(temporaryFolder()), encryptedFormat(key));
  const backups = () => Promise.resolve(store);
  const folder = new RecoveryFolder({ config, key, backups, logger: silentLogger });
  await expect(folder.findBackup(-1, () => true)).rejects.toThrow(
    /^its --backup-to has no backup of this cluster$/,
  );
  await expect(folder.findBackup(100, () => true)).resolves.toBeUndefined();
});
