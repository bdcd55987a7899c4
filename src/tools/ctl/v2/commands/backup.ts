/** `backup`: copies a member's data for a new cluster. Source: etcd `etcdctl/ctlv2/command/backup_command.go@v3.4.23`. */
import { randomBytes } from "node:crypto";
import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { bytesOfLatin1 } from "#lib/bytes/latin1.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { boolean, text } from "#lib/flags/flags.ts";
import { silentLogger } from "#lib/log/logger.ts";
import type { Member } from "#node/membership/member.ts";
import { CONSISTENT_INDEX, TERM } from "#node/storage/backend/consistent-index.ts";
import { exportDatabase } from "#node/storage/backend/export-backend.ts";
import { newestGeneration } from "#node/storage/backend/generations.ts";
import { uint64Bytes } from "#node/storage/backend/revision-key.ts";
import { BboltReader } from "#node/storage/bbolt/reader.ts";
import { layOutFile } from "#node/storage/bbolt/writer.ts";
import { lockDataDir } from "#node/storage/snap/data-dir-lock.ts";
import { decodeSnapFile } from "#node/storage/snap/snap-file.ts";
import { SnapshotFolder } from "#node/storage/snap/snapshot-folder.ts";
import { writeFileDurably } from "#node/storage/snap/write-file.ts";
import { readContents } from "#node/storage/wal/contents.ts";
import { createWal, validMarks } from "#node/storage/wal/wal.ts";
import { EMPTY_CONF_STATE } from "#raft/conf.ts";
import type { HardState, Snapshot } from "#raft/message.ts";
import { type Command, command } from "#tools/ctl/command.ts";
import { refusePlainly } from "../failures.ts";
import type { V2Session } from "../session.ts";
import { translateBuckets, translateEntry, translateTree } from "../translate.ts";

export const backup: Command<V2Session> = command({
  usage: "backup --data-dir=<dir> --backup-dir=<dir> [options]",
  more: "To restore, start a member on the backup with --force-new-cluster. Stop the member before using --with-v3.",
  flags: {
    "data-dir": text("data directory of a quorate or etcd member"),
    "wal-dir": text("write-ahead log directory, if separate from the data directory"),
    "backup-dir": text("directory to write the backup to"),
    "backup-wal-dir": text("separate directory for the backup's write-ahead log"),
    "with-v3": boolean("also back up the keys of the v3 API"),
  },
  async run(_session, _args, { dataDir, walDir, backupDir, backupWalDir, withV3 }) {
    if (dataDir === "" || backupDir === "") refusePlainly("--data-dir and --backup-dir are required");
    const from = folders(dataDir, walDir);
    const to = folders(backupDir, backupWalDir);
    for (const folder of [to.snapshots, to.log]) refuseUsed(folder);
    try {
      const lock = withV3 ? lockDataDir(dataDir, walDir === "" ? undefined : walDir) : undefined;
      try {
        await copy(from, to, withV3);
      } finally {
        lock?.release();
      }
    } catch (error) {
      for (const folder of [to.snapshots, to.log]) rmSync(folder, { recursive: true, force: true });
      throw error;
    }
  },
});

interface Folders {
  readonly snapshots: string;
  readonly log: string;
}

const folders = (dataDir: string, walDir: string): Folders => ({
  snapshots: join(dataDir, "member/snap"),
  log: walDir === "" ? join(dataDir, "member/wal") : walDir,
});

/** @throws Failure */
function refuseUsed(folder: string): void {
  if (existsSync(folder) && readdirSync(folder).length > 0)
    refusePlainly(`${folder} is not empty: choose another directory`);
}

/** Writes the log last, because a directory without a log does not count as a member's. */
async function copy(from: Folders, to: Folders, hasV3: boolean): Promise<void> {
  const [id, clusterId] = [randomId(), randomId()];
  const member: Member = {
    id,
    name: "backup",
    peerUrls: ["http://use-flag--force-new-cluster:2380"],
    clientUrls: [],
    isLearner: false,
  };
  const snapshot = newestSnapshot(from);
  const { index, term } = snapshot ?? { index: 0, term: 0 };
  const { hardState, entries } = readContents(from.log, { index, term }).contents;
  const confState = { ...EMPTY_CONF_STATE, voters: [id] };

  for (const folder of [to.snapshots, dirname(to.log)]) makeDirectory(folder);
  if (snapshot !== undefined) {
    const data = translateTree(snapshot.data, clusterId, member);
    const saved = await SnapshotFolder.open(to.snapshots, silentLogger);
    await saved.save({ index, term, confState, data });
  }
  await copyDatabase(from.snapshots, to.snapshots, member, hasV3 ? undefined : hardState);
  const wal = await createWal({ directory: to.log, logger: silentLogger }, { nodeId: id, clusterId });
  try {
    if (snapshot !== undefined) await wal.mark({ index, term, confState });
    const kept = entries.map((entry) => translateEntry(entry, hasV3));
    await wal.append([{ entries: kept, hardState }], true);
  } finally {
    await wal.close();
  }
}

/** Only reads the source, whose member may be running. */
function newestSnapshot({ snapshots, log }: Folders): Snapshot | undefined {
  const marks = validMarks(log);
  const names = readdirSync(snapshots).filter((name) => /^[0-9a-f]{16}-[0-9a-f]{16}\.snap$/.test(name));
  for (const name of names.toSorted().toReversed()) {
    const snapshot = decodeSnapFile(readFileSync(join(snapshots, name)));
    if (marks.some(({ index, term }) => index === snapshot.index && term === snapshot.term)) return snapshot;
  }
  return undefined;
}

/** @param without The log's hard state if the backup omits v3 keys, otherwise undefined. */
async function copyDatabase(
  from: string,
  to: string,
  member: Member,
  without: HardState | undefined,
): Promise<void> {
  const target = join(to, "db");
  const write = async (reader: BboltReader | undefined): Promise<void> => {
    const meta =
      without === undefined
        ? []
        : [
            { key: bytesOfLatin1(CONSISTENT_INDEX), value: uint64Bytes(without.commit) },
            { key: bytesOfLatin1(TERM), value: uint64Bytes(without.term) },
          ];
    await writeFileDurably(target, 0o600, layOutFile(translateBuckets(reader, member, meta), 1).chunks());
  };
  if (without !== undefined) return write(undefined);
  const isOurs = newestGeneration(from) > 0;
  const source = isOurs ? `${target}.exported` : join(from, "db");
  if (isOurs) await exportDatabase(from, source);
  const reader = BboltReader.open(source);
  try {
    await write(reader);
  } finally {
    reader.close();
    if (isOurs) rmSync(source);
  }
}

const randomId = (): bigint => randomBytes(8).readBigUInt64BE() | 1n;
