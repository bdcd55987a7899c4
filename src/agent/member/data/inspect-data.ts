/** Finds out whose data a stopped member has, and whether its files prove that it cannot start. It only reads. */
import { basename } from "node:path";
import type { NodeConfig } from "#etcd/config/node-config.ts";
import { lockDataDir } from "#etcd/data-dir/data-dir-lock.ts";
import { type DataPaths, dataPaths } from "#etcd/data-dir/data-paths.ts";
import type { Member } from "#etcd/members/member.ts";
import { readMetadata } from "#etcd/wal/contents.ts";
import { listSegments } from "#etcd/wal/log-reader.ts";
import { validMarks, walExists } from "#etcd/wal/wal.ts";
import { EnvironmentError, hasCode } from "#lib/errors.ts";
import { filesEnding } from "#lib/files/files-ending.ts";
import { hasMemberData } from "#node/member/data/has-member-data.ts";
import { readDatabases } from "#node/member/data/read-databases.ts";
import { type Metadata } from "#wire/proto/metadata.ts";

export type StoredData =
  | ({ readonly type: "member"; readonly members: readonly Member[] } & Metadata)
  | { readonly type: "damaged"; readonly reason: string };

/** A file that cannot be read proves nothing about its contents, so its codes are not among these. */
const DAMAGE = ["wal_corrupt", "wal_mismatch", "log_gone", "backend_damaged", "backend_behind"] as const;

/**
 * Checks the whole log, but only the head of the database. @returns undefined without data.
 * @throws EnvironmentError if a file cannot be read, or if a member runs on the data.
 */
export function inspectData(config: Pick<NodeConfig, "dataDir" | "walDir">): StoredData | undefined {
  const paths = dataPaths(config);
  try {
    return hasMemberData(config) ? readMember(paths) : undefined;
  } catch (error) {
    if (!(error instanceof EnvironmentError) || !DAMAGE.some((code) => hasCode(error, code))) throw error;
    // The log is only in another place than --wal-dir says.
    if (error.code === "log_gone" && walExists(dataPaths({ ...config, walDir: "" }).wal)) throw error;
    // The files of a running member change while they are read.
    lockDataDir(config.dataDir, paths.wal).release();
    const [problem = ""] = error.message.split("; ");
    return { type: "damaged", reason: error.code === "log_gone" ? `${problem} (--wal-dir)` : problem };
  }
}

/** Reads the IDs at the head of the log, which may be in use or absent. @throws EnvironmentError wal_corrupt, wal_mismatch */
export function readIdentity({ wal }: DataPaths): Metadata | undefined {
  return listSegments(wal).length === 0 ? undefined : readMetadata(wal);
}

function readMember(paths: DataPaths): StoredData {
  const { snapshots, wal } = paths;
  const indexes = (ending: string): number[] =>
    filesEnding(ending, snapshots).map((path) => Number.parseInt(basename(path).split("-").at(-1) ?? "", 16));
  const [marks, identity] = [validMarks(wal), readMetadata(wal)];
  const [database] = readDatabases(snapshots).toSorted((a, b) => b.consistentIndex - a.consistentIndex);
  const needed = Math.max(0, ...indexes(".snap").filter((each) => marks.some(({ index }) => index === each)));
  // A crash may have interrupted the installation of the leader's database.
  const isReceived = [...indexes(".snap.db"), ...indexes(".snap.sqlite")].includes(needed);
  // A database that was never used has no index.
  const held = database === undefined ? 0 : database.consistentIndex || needed;
  if (held < needed && !isReceived)
    throw new EnvironmentError(
      "backend_behind",
      `the database in ${snapshots} is missing, or older than the snapshot at index ${needed}`,
    );
  return { type: "member", ...identity, members: database?.members ?? [] };
}
