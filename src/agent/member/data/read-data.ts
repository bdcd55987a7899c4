/** Finds out whose data a member has, and whether its files prove that it cannot start. */

import { existsSync, readdirSync } from "node:fs";
import { resolve } from "node:path";
import type { Disk } from "#agent/machine.ts";
import type { DataContents, StoredData } from "#agent/rules/machine-status.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { lockDataDir } from "#etcd-core/data-dir/data-dir-lock.ts";
import { type DataLocation, getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { explainDiskError } from "#etcd-core/data-dir/disk-errors.ts";
import { hasMemberData } from "#etcd-core/data-dir/has-member-data.ts";
import { type MemberFiles, openMemberFiles, statDatabase } from "#etcd-core/data-dir/member-files.ts";
import { replayMembers } from "#etcd-core/data-dir/replay-members.ts";
import { readMetadata } from "#etcd-core/wal/contents.ts";
import { StoredLog } from "#etcd-core/wal/stored-log.ts";
import { walExists } from "#etcd-core/wal/wal.ts";
import { EnvironmentError, hasCode } from "#lib/errors.ts";
import type { MemberSettings } from "../settings/agent-settings.ts";

/**
 * The codes that prove damage. The codes for an unreadable file are not among them, because its contents may be intact.
 */
const DAMAGE = ["wal_corrupt", "wal_mismatch", "log_gone", "backend_damaged", "backend_behind"] as const;

/**
 * Checks the whole log of a stopped member, but only the head of its database. @returns undefined without data.
 * @throws EnvironmentError if a file cannot be read, or if the data seems damaged while a member runs on it.
 */
export function readData(location: DataLocation): StoredData | undefined {
  const data = describeData(location);
  const { member, wal } = getDataPaths(location);
  // A running member's files change while we read them, and can look damaged. Taking the lock throws in that case.
  if (data?.damage !== undefined && existsSync(member)) lockDataDir(location.dataDir, wal).release();
  return data;
}

/** Reads the IDs at the head of the log, which may be in use. Returns undefined if they cannot be read. */
export function readIdentity(location: DataLocation): ReturnType<Disk["readIdentity"]> {
  try {
    const { clusterId, nodeId } = readMetadata(getDataPaths(location).wal);
    const path = resolve(location.dataDir);
    return { clusterId: formatId(clusterId), memberId: formatId(nodeId), members: [], path };
  } catch {
    // `readData` explains what is wrong with the log.
    return undefined;
  }
}

/** Whether the log exists, but its member has not stored a term yet, and so has neither voted nor accepted an entry. */
export function hasUnusedLog(location: DataLocation): boolean {
  const { wal } = getDataPaths(location);
  try {
    return walExists(wal) && new StoredLog(wal).isUnused;
  } catch (error) {
    // `readData` explains what is wrong with the log.
    if (error instanceof EnvironmentError) return false;
    throw error;
  }
}

/**
 * Reads the files once and describes them. If it reports damage, the caller must rule out that a running member's
 * writes have caused it.
 * @throws EnvironmentError
 */
export function describeData(
  location: DataLocation,
  readContents?: (files: MemberFiles, memberId: bigint) => DataContents,
): StoredData | undefined {
  const paths = getDataPaths(location);
  let data: StoredData = readIdentity(location) ?? { members: [], path: resolve(location.dataDir) };
  try {
    if (!hasMemberData(location)) return undefined;
    const { clusterId, nodeId } = readMetadata(paths.wal);
    const files = openMemberFiles(paths);
    data = {
      ...data,
      clusterId: formatId(clusterId),
      memberId: formatId(nodeId),
      ...replayMembers(files),
      lastWrite: { memberId: formatId(nodeId), entry: files.lastEntry, time: statDatabase(files).modifiedAt },
    };
    return { ...data, contents: readContents?.(files, nodeId) };
  } catch (error) {
    if (!(error instanceof EnvironmentError) || !DAMAGE.some((code) => hasCode(error, code)))
      throw explainDiskError("read the member's data", error);
    if (error.code !== "log_gone") return { ...data, damage: error.problem };
    // If the log is in its default place, then --wal-dir is wrong and the data is not damaged.
    if (walExists(getDataPaths({ ...location, walDir: "" }).wal)) throw error;
    return { ...data, damage: `${error.problem} (--wal-dir)` };
  }
}

type Folders = Pick<MemberSettings, "dataDir" | "walDir">;

/** Whether a proxy has stored its cluster's peer URLs here, and so needs no discovery. */
export function hasProxyData({ dataDir }: Folders): boolean {
  return existsSync(`${dataDir}/proxy/cluster`);
}

/** Whether the member may have voted. etcd and the node both create their database before they can vote. */
export function mayHaveVoted(folders: Folders): boolean {
  const { snapshots } = getDataPaths(folders);
  return existsSync(snapshots) && readdirSync(snapshots).length > 0;
}
