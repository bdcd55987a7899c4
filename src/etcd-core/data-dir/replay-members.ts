/** Replays the changes of members and versions in a member's files, without starting it. */

import { existsSync, readFileSync } from "node:fs";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import type { Member } from "#etcd-api/peers/member.ts";
import { encodeMemberContext, renderAttributes } from "#etcd-api/peers/member-json.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { decodePayload, type EntryPayload } from "#etcd-api/proto/payload.ts";
import { EMPTY_REQUEST } from "#etcd-api/proto/request.ts";
import { RaftCluster } from "#etcd-core/cluster/raft-cluster.ts";
import { parseSnapshotMembership } from "#etcd-core/cluster/replicated-state.ts";
import { attributesKey, VERSION_KEY } from "#etcd-core/cluster/store-keys.ts";
import { decodeSnapFile } from "#etcd-core/snap/snap-file.ts";
import { TreeStore } from "#etcd-core/state/v2store/tree-store.ts";
import { catchRejection, RefusedError } from "#lib/errors.ts";
import { confChangeV1 } from "#raft/conf.ts";
import { decodeConfChangeEntry } from "#raft/conf-entry.ts";
import { type Entry, EntryType } from "#raft/message.ts";
import type { DataFormat } from "../cluster/check-version.ts";
import type { MemberFiles } from "./member-files.ts";

/**
 * Works out a cluster's members and the data's format after every entry of one member's log, committed or not. The list
 * is empty for a learner that has received nothing yet.
 * @throws EnvironmentError, or a system error.
 */
export function replayMembers(files: MemberFiles): {
  readonly members: readonly ReportedMember[];
  readonly format: DataFormat;
} {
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
