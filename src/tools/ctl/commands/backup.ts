/**
 * `backup --with-v3`: copies a member's data for a new cluster. etcdctl cannot do this for a quorate node, because it
 * looks for the v3 keys in a bbolt file. Source: etcd `etcdctl/ctlv2/command/backup_command.go@v3.4.23`.
 */

import { randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { BboltReader } from "#etcd/bbolt/reader.ts";
import { layOutFile } from "#etcd/bbolt/writer.ts";
import { type DataPaths, getDataPaths } from "#etcd/data-dir/data-paths.ts";
import type { Member } from "#etcd/members/member.ts";
import { SnapshotFolder } from "#etcd/snap/snapshot-folder.ts";
import { readContents } from "#etcd/wal/contents.ts";
import { createWal } from "#etcd/wal/wal.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { writeFileDurably } from "#lib/files/write-file.ts";
import { boolean, text } from "#lib/flags/flags.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { exportDatabase } from "#node/storage/export-backend.ts";
import { findNewestGeneration } from "#node/storage/generations.ts";
import { EMPTY_CONF_STATE } from "#raft/conf.ts";
import { findNewestSnapshot } from "#tools/newest-snapshot.ts";
import { checkCommandNotRemoved } from "#tools/removed-commands.ts";
import { command } from "../command.ts";
import { rejectArguments } from "../exit.ts";
import { checkDirectoryIsEmpty, withStoppedMember } from "../stopped-member.ts";
import { translateBuckets, translateEntry, translateTree } from "../translate-backup.ts";

export const backup = command({
  usage: "backup --with-v3 --data-dir=<dir> --backup-dir=<dir> [options]",
  more: "Stop the member first. To restore, start a member on the backup with --force-new-cluster.",
  flags: {
    "data-dir": text("data directory of a quorate or etcd member"),
    "wal-dir": text("write-ahead log directory, if separate from the data directory"),
    "backup-dir": text("directory to write the backup to"),
    "backup-wal-dir": text("separate directory for the backup's write-ahead log"),
    "with-v3": boolean("required; for the v2 keys alone, use etcdctl's backup command"),
  },
  async run(_session, _args, { dataDir, walDir, backupDir, backupWalDir, withV3 }) {
    if (!withV3) checkCommandNotRemoved("quorate ctl backup without --with-v3");
    if (dataDir === "" || backupDir === "") rejectArguments("--data-dir and --backup-dir are required");
    const from = getDataPaths({ dataDir, walDir });
    const to = getDataPaths({ dataDir: backupDir, walDir: backupWalDir });
    for (const folder of [to.snapshots, to.wal]) checkDirectoryIsEmpty("backup-dir", folder);
    try {
      await withStoppedMember({ dataDir, walDir }, () => copyMember(from, to));
    } catch (error) {
      for (const folder of [to.snapshots, to.wal]) rmSync(folder, { recursive: true, force: true });
      throw error;
    }
  },
});

/**
 * Copies a member's data under new member and cluster IDs. The log is written last, because a directory without a log
 * does not count as a member's.
 */
export async function copyMember(from: DataPaths, to: DataPaths): Promise<void> {
  const id = randomId();
  const clusterId = randomId();
  const member: Member = {
    id,
    name: "backup",
    peerUrls: ["http://use-flag--force-new-cluster:2380"],
    clientUrls: [],
    isLearner: false,
  };
  const snapshot = findNewestSnapshot(from);
  const { index, term } = snapshot ?? { index: 0, term: 0 };
  const { hardState, entries } = readContents(from.wal, { index, term }).contents;
  const confState = { ...EMPTY_CONF_STATE, voters: [id] };

  for (const folder of [to.snapshots, dirname(to.wal)]) makeDirectory(folder);
  if (snapshot !== undefined) {
    const data = translateTree(snapshot.data, clusterId, member);
    const saved = await SnapshotFolder.open(to.snapshots, silentLogger);
    await saved.save({ index, term, confState, data });
  }
  await copyDatabase(from.snapshots, to.snapshots, member);
  const options = { directory: to.wal, logger: silentLogger };
  const wal = await createWal(options, { nodeId: id, clusterId }, undefined, async (log) => {
    if (snapshot !== undefined) await log.mark({ index, term, confState });
    await log.append([{ entries: entries.map(translateEntry), hardState }], true);
  });
  await wal.close();
}

async function copyDatabase(from: string, to: string, member: Member): Promise<void> {
  const target = join(to, "db");
  const isOurs = findNewestGeneration(from) > 0;
  const source = isOurs ? `${target}.exported` : join(from, "db");
  if (isOurs) await exportDatabase(from, source);
  const reader = BboltReader.open(source);
  try {
    await writeFileDurably(target, 0o600, layOutFile(translateBuckets(reader, member), 1).chunks());
  } finally {
    reader.close();
    if (isOurs) rmSync(source);
  }
}

const randomId = (): bigint => randomBytes(8).readBigUInt64BE() | 1n;
