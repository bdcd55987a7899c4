/** Finds out whose data a member has, and whether its files prove that it cannot start. */

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import type { Disk } from "#agent/machine.ts";
import type { DataContents, StoredData } from "#agent/rules/machine-status.ts";
import type { Member } from "#etcd-api/peers/member.ts";
import { encodeMemberContext, renderAttributes } from "#etcd-api/peers/member-json.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { decodePayload, type EntryPayload } from "#etcd-api/proto/payload.ts";
import { EMPTY_REQUEST } from "#etcd-api/proto/request.ts";
import { RaftCluster } from "#etcd-core/cluster/raft-cluster.ts";
import { parseSnapshotMembership } from "#etcd-core/cluster/replicated-state.ts";
import { attributesKey, VERSION_KEY } from "#etcd-core/cluster/store-keys.ts";
import { lockDataDir } from "#etcd-core/data-dir/data-dir-lock.ts";
import { getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { hasMemberData } from "#etcd-core/data-dir/has-member-data.ts";
import { decodeSnapFile } from "#etcd-core/snap/snap-file.ts";
import { TreeStore } from "#etcd-core/state/v2store/tree-store.ts";
import { readMetadata } from "#etcd-core/wal/contents.ts";
import { walExists } from "#etcd-core/wal/wal.ts";
import { catchRejection, EnvironmentError, hasCode, RefusedError } from "#lib/errors.ts";
import { confChangeV1 } from "#raft/conf.ts";
import { decodeConfChangeEntry } from "#raft/conf-entry.ts";
import { type Entry, EntryType } from "#raft/message.ts";
import type { MemberSettings } from "../settings/agent-settings.ts";
import { type DataLocation, explainDiskError } from "./data-location.ts";
import { type MemberFiles, openMemberFiles, statDatabase } from "./member-files.ts";
import { StoredLog } from "./stored-log.ts";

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

/**
 * Works out a cluster's members and the data's format after every entry of one member's log, committed or not. The list
 * is empty for a learner that has received nothing yet.
 * @throws EnvironmentError, or a system error.
 */
function replayMembers(files: MemberFiles): Pick<StoredData, "members" | "format"> {
  const stored = files.database?.members ?? [];
  // Prefer the snapshot to the database, because some releases of etcd 3.5 never update a member in the database.
  const restored = files.snapshot.index === 0 ? createCluster([]) : readSnapshot(files.snapshot.path);
  const cluster = restored ?? createCluster(stored);
  let hasV2Entries = false;
  for (const entry of files.readEntries(restored === undefined ? files.appliedIndex : files.snapshot.index)) {
    // Skip an unreadable entry, which cannot have changed a member: etcd stops at such an entry, and a node skips it.
    catchRejection(() => {
      if (entry.type !== EntryType.normal) return applyChange(cluster, entry, stored);
      const payload = decodePayload(entry.data);
      hasV2Entries ||= payload.type === "v2";
      applyPayload(cluster, payload);
    });
  }
  const hasStaleLearners = cluster.members.some(
    ({ id, isLearner }) => !isLearner && stored.some((each) => each.id === id && each.isLearner),
  );
  const members = cluster.members.map((member) => ({
    ...member,
    id: formatId(member.id),
    // A snapshot lacks the name of a founding member until that member starts.
    name: member.name || (stored.find(({ id }) => id === member.id)?.name ?? ""),
  }));
  return { members, format: { clusterVersion: cluster.version, hasV2Entries, hasStaleLearners } };
}

function readSnapshot(path: string): RaftCluster | undefined {
  if (!existsSync(path)) return undefined;
  const cluster = catchRejection(() => parseSnapshotMembership(decodeSnapFile(readFileSync(path)).data));
  return cluster instanceof RefusedError || cluster.members.length === 0 ? undefined : cluster;
}

function createCluster(members: readonly Member[]): RaftCluster {
  const cluster = new RaftCluster(0n, new TreeStore());
  for (const member of members)
    cluster.applyChecked(confChangeV1("addNode", member.id, encodeMemberContext(member)), 0n);
  return cluster;
}

/**
 * Applies a membership change only if it passes the check, because the log also holds changes that every member has
 * rejected.
 */
function applyChange(cluster: RaftCluster, entry: Entry, stored: readonly Member[]): void {
  const change = decodeConfChangeEntry(entry);
  if (change?.version !== 1) return;
  // Only the database shows whether `--max-learners` has allowed another learner.
  const learnersMax = stored.some(({ id }) => id === change.nodeId) ? Number.POSITIVE_INFINITY : 1;
  if (cluster.check(change, 0n, learnersMax) === undefined) cluster.applyChecked(change, 0n);
}

/**
 * Applies a member's name and client URLs, or the cluster version. Up to etcd 3.5 a member publishes them with a v2
 * request, and since then with a v3 request.
 */
function applyPayload(cluster: RaftCluster, payload: EntryPayload): void {
  if (payload.type === "v2") cluster.applyRequest(payload.request, 0n);
  if (payload.type !== "v3") return;
  const put = (path: string, val: string): unknown =>
    cluster.applyRequest({ ...EMPTY_REQUEST, id: 0n, method: "PUT", path, val }, 0n);
  const { clusterMemberAttrSet: published, clusterVersionSet } = payload.request;
  if (clusterVersionSet !== undefined) put(VERSION_KEY, clusterVersionSet.ver);
  if (published?.memberAttributes !== undefined)
    put(attributesKey(published.memberID), renderAttributes(published.memberAttributes));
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
