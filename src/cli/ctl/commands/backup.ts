/**
 * `backup`: copies a member's data for a new cluster. etcdctl cannot do this for a quorate node, because it
 * looks for the v3 keys in a bbolt file. Source: etcd `etcdctl/ctlv2/command/backup_command.go@v3.4.23`.
 */

import { randomBytes } from "node:crypto";
import { existsSync, rmSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { findNewestSnapshot } from "#cli/support/newest-snapshot.ts";
import type { Member } from "#etcd-api/peers/member.ts";
import { BboltReader } from "#etcd-core/bbolt/reader.ts";
import { layOutFile } from "#etcd-core/bbolt/writer.ts";
import { type DataPaths, getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { SnapshotFolder } from "#etcd-core/snap/snapshot-folder.ts";
import { readFileConsistentIndex } from "#etcd-core/storage/consistent-index.ts";
import { exportDatabase } from "#etcd-core/storage/export-backend.ts";
import { findNewestGeneration } from "#etcd-core/storage/generations.ts";
import { readContents } from "#etcd-core/wal/contents.ts";
import { createWal, walExists } from "#etcd-core/wal/wal.ts";
import { EnvironmentError, hasCode, RefusedError } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { writeFileDurably } from "#lib/files/write-file.ts";
import { boolean, text } from "#lib/flags/flags.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { EMPTY_CONF_STATE } from "#raft/conf.ts";
import { command } from "../command.ts";
import { rejectArguments } from "../exit.ts";
import { checkDirectoryIsEmpty, withStoppedMember } from "../stopped-member.ts";
import { translateBuckets, translateEntry, translateTree } from "../translate-backup.ts";

export const backup = command({
  usage: "backup --data-dir=<dir> --backup-dir=<dir> [options]",
  more: `A quorate node may keep running, but an etcd must be stopped first.
  To restore, start a member on the backup once with --force-new-cluster, and correct its peer URL with 'member update'.`,
  flags: {
    "data-dir": text("data directory of a quorate or etcd member"),
    "wal-dir": text("write-ahead log directory, if separate from the data directory"),
    "backup-dir": text("new or empty directory to write the backup to"),
    "backup-wal-dir": text("separate directory for the backup's write-ahead log"),
    "with-v3": boolean("no effect; the backup always includes the v3 keys"),
  },
  async run(_session, _args, { dataDir, walDir, backupDir, backupWalDir }) {
    if (dataDir === "" || backupDir === "") rejectArguments("--data-dir and --backup-dir are required");
    const from = getDataPaths({ dataDir, walDir });
    const to = getDataPaths({ dataDir: backupDir, walDir: backupWalDir });
    for (const folder of [to.snapshots, to.wal]) checkDirectoryIsEmpty("backup-dir", folder);
    if (!walExists(from.wal))
      throw new RefusedError("no_database", `there is no log in ${from.wal}`, {
        advice: "set --data-dir, and --wal-dir if the member has that flag, to the member's own values",
      });
    try {
      await withStoppedMember({ dataDir, walDir }, () => copyMember(from, to)).catch((error: unknown) => {
        if (!hasCode(error, "data_dir_in_use")) throw error;
        return copyRunningMember(from, to);
      });
    } catch (error) {
      for (const folder of [to.snapshots, to.wal]) rmSync(folder, { recursive: true, force: true });
      throw error;
    }
  },
});

/** SQLite lets another process read a consistent state while the node writes, but etcd's database does not. */
async function copyRunningMember(from: DataPaths, to: DataPaths): Promise<void> {
  if (existsSync(join(from.snapshots, "db")))
    throw new EnvironmentError("data_dir_in_use", `etcd's database in ${from.snapshots} is in use`, {
      advice: "stop the member, run backup again, and then start the member",
    });
  try {
    await copyMember(from, to);
  } catch (cause) {
    // The member may be writing or deleting a segment, so this does not mean that its log is damaged.
    if (!hasCode(cause, "wal_corrupt") && !hasCode(cause, "wal_mismatch")) throw cause;
    throw new EnvironmentError(
      "data_dir_in_use",
      `cannot read the log in ${from.wal} while the member runs`,
      {
        advice: "run backup again, and stop the member first if it keeps failing",
        cause,
      },
    );
  }
}

/**
 * Copies a member's data under new member and cluster IDs. It reads the snapshot, the database and the log in this
 * order, because each must be at least as new as the one before, even if the member is running. The log is also written
 * last, because a directory without a log does not count as a member's.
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
  const confState = { ...EMPTY_CONF_STATE, voters: [id] };

  for (const folder of [to.snapshots, dirname(to.wal)]) makeDirectory(resolve(folder));
  if (snapshot !== undefined) {
    const data = translateTree(snapshot.data, clusterId, member);
    const folder = await SnapshotFolder.open(to.snapshots, silentLogger);
    await folder.save({ index, term, confState, data });
  }
  const databaseIndex = await copyDatabase(from.snapshots, to.snapshots, member);
  const { hardState: saved, entries } = readContents(from.wal, { index, term }).contents;
  const last = entries.at(-1) ?? { index, term };
  if (databaseIndex < index || databaseIndex > last.index)
    throw new EnvironmentError(
      "wal_mismatch",
      `the database in ${from.snapshots} is at entry ${databaseIndex}, but the log goes from ${index} to ${last.index}`,
      { advice: "let the member run until it has caught up with its cluster, and then run backup again" },
    );
  // The saved commit index can lag behind acknowledged writes, which --force-new-cluster would then discard.
  const hardState = { term: Math.max(saved.term, last.term), vote: 0n, commit: last.index };
  const options = { directory: to.wal, logger: silentLogger };
  const wal = await createWal(options, { nodeId: id, clusterId }, undefined, async (log) => {
    if (snapshot !== undefined) await log.mark({ index, term, confState });
    await log.append([{ entries: entries.map(translateEntry), hardState }], true);
  });
  await wal.close();
}

/** Returns the index of the last entry that the copy has applied. */
async function copyDatabase(from: string, to: string, member: Member): Promise<number> {
  const target = join(to, "db");
  const isOurs = findNewestGeneration(from) > 0;
  const source = isOurs ? `${target}.exported` : join(from, "db");
  if (isOurs) await exportDatabase(from, source);
  const reader = BboltReader.open(source);
  try {
    await writeFileDurably(target, 0o600, layOutFile(translateBuckets(reader, member), 1).chunks());
    return readFileConsistentIndex(reader);
  } finally {
    reader.close();
    if (isOurs) rmSync(source);
  }
}

const randomId = (): bigint => randomBytes(8).readBigUInt64BE() | 1n;
