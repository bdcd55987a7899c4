/** Opens or creates a member's data directory. Source: etcd `server/etcdserver/{bootstrap,raft}.go`. */

import type { Logger } from "pino";
import type { Member } from "#etcd-api/peers/member.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { buildStandaloneLog } from "#etcd-core/cluster/force-new-cluster.ts";
import { getNewestSupportedVersion } from "#etcd-core/cluster/presented-version.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { lockDataDir } from "#etcd-core/data-dir/data-dir-lock.ts";
import { type DataPaths, getDataPaths, makeDataFolder } from "#etcd-core/data-dir/data-paths.ts";
import { removeRegistrationMark } from "#etcd-core/data-dir/registration-mark.ts";
import { buildFoundingEntries } from "#etcd-core/members/founding-entries.ts";
import { SnapshotFolder, type SnapshotMetrics } from "#etcd-core/snap/snapshot-folder.ts";
import type { V3Machine, V3Options } from "#etcd-core/state/v3-machine.ts";
import type { WalOptions } from "#etcd-core/wal/file-wal.ts";
import type { Wal } from "#etcd-core/wal/interfaces.ts";
import { createWal, openWal, readValidMarks, walExists } from "#etcd-core/wal/wal.ts";
import { MSG } from "#lib/log/log-messages.ts";
import type { Bootstrap } from "#node/bootstrap/bootstrap.ts";
import type { StoredState } from "#node/replica/replica-options.ts";
import { checkNoV2Content } from "#node/replica/v2-content.ts";
import { EMPTY_HARD_STATE } from "#raft/message.ts";
import type { NodeMetrics } from "../node-metrics.ts";
import { checkEtcdData, checkSingleLog, warnIfDiskUnmeasured } from "./data-checks.ts";
import { Databases } from "./databases.ts";

export type MemberBootstrap = Extract<Bootstrap, { readonly type: "member" }>;

export interface MemberData {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly stored: StoredState;
  /** The members known from bootstrap. Empty on a restart. */
  readonly initialMembers: readonly Member[];
  /** Whether this member is joining a running cluster. */
  readonly isJoining: boolean;
  readonly isRestart: boolean;
  readonly wal: Wal;
  readonly snapshots: SnapshotFolder;
  readonly databases: Databases;
  readonly v3: V3Machine;
  /** Closes the database and unlocks the directory. Close the WAL first. */
  readonly close: () => Promise<void>;
}

export interface OpenDataOptions {
  readonly config: NodeConfig;
  readonly bootstrap: () => Promise<MemberBootstrap>;
  readonly v3: V3Options;
  readonly logger: Logger;
  readonly metrics: Pick<NodeMetrics, "walSynced" | "walWritten" | "backendCommitted"> & SnapshotMetrics;
}

/** Locks the data directory, and reopens it or bootstraps a new member. @throws EnvironmentError, RefusedError */
export async function openData(options: OpenDataOptions): Promise<MemberData> {
  const { config, logger, metrics } = options;
  const paths = getDataPaths(config);
  makeDataFolder(paths.member);
  const lock = lockDataDir(config.dataDir, paths.wal);
  const files = {
    folder: paths.snapshots,
    logger,
    unsafeNoFsync: config.unsafeNoFsync,
    onCommit: (seconds: number) => metrics.backendCommitted(seconds),
  };
  const databases = new Databases(files, options.v3);
  const close = async (): Promise<void> => {
    await databases.close();
    lock.release();
  };
  try {
    checkSingleLog(paths);
    warnIfDiskUnmeasured(paths.member, logger);
    const snapshots = await SnapshotFolder.open(paths.snapshots, logger, metrics);
    const walOptions: WalOptions = {
      directory: paths.wal,
      logger,
      unsafeNoFsync: config.unsafeNoFsync,
      onSync: (seconds) => metrics.walSynced(seconds),
      onWrite: (bytes, seconds) => metrics.walWritten(bytes, seconds),
    };
    const isRestart = walExists(paths.wal);
    const openV3: OpenV3 = (snapshotIndex) =>
      databases.open({ isNew: !isRestart, snapshotIndex }, config.v3.bootstrapDefragThresholdMb);
    const opened = isRestart
      ? await reopen(config, paths, walOptions, snapshots, openV3)
      : await create(await options.bootstrap(), walOptions, openV3);
    removeRegistrationMark(config.dataDir);
    return { ...opened, isRestart, snapshots, databases, close };
  } catch (error) {
    await close();
    throw error;
  }
}

type Opened = Omit<MemberData, "isRestart" | "snapshots" | "databases" | "close">;

/** @param snapshotIndex The index of the snapshot that the log starts from, or 0. @throws EnvironmentError */
type OpenV3 = (snapshotIndex: number) => Promise<V3Machine>;

/** Restarts a member. Its identity comes from the WAL, and the bootstrap flags are ignored. */
async function reopen(
  config: NodeConfig,
  paths: DataPaths,
  options: WalOptions,
  snapshots: SnapshotFolder,
  openV3: OpenV3,
): Promise<Opened> {
  const log = options.logger.child({ caller: "node/member/data/open-data" });
  const snapshot = await snapshots.loadNewest(readValidMarks(paths.wal));
  if (snapshot !== undefined && !["not-yet", "write-only-skip-check"].includes(config.v2Deprecation))
    checkNoV2Content(snapshot.data, config.v2Deprecation);
  const start = { index: snapshot?.index ?? 0, term: snapshot?.term ?? 0 };
  const { wal, contents } = await openWal(options, start, (found) =>
    checkEtcdData(paths, snapshot, found.entries, getNewestSupportedVersion(config.pinnedVersion)),
  );
  const { nodeId: memberId, clusterId } = contents.metadata;
  const { hardState, entries } = contents;
  if (!config.forceNewCluster)
    log.info(
      {
        "cluster-id": formatId(clusterId),
        "local-member-id": formatId(memberId),
        "commit-index": hardState.commit,
        "snapshot-index": start.index,
      },
      MSG.memberRestarting,
    );
  const data = { memberId, clusterId, stored: { snapshot, hardState, entries }, wal };
  try {
    const v3 = await openV3(start.index);
    const stored = config.forceNewCluster
      ? await forceNewCluster(data, v3.backend.consistentIndex, options.logger)
      : data.stored;
    return { ...data, stored, initialMembers: [], isJoining: false, v3 };
  } catch (error) {
    await wal.close();
    throw error;
  }
}

/**
 * Implements `--force-new-cluster`: discards uncommitted entries, and appends entries that remove all other members.
 * @param databaseIndex The index of the last entry applied to the v3 database.
 */
async function forceNewCluster(
  { memberId, clusterId, wal, stored }: Pick<Opened, "memberId" | "clusterId" | "wal" | "stored">,
  databaseIndex: number,
  logger: Logger,
): Promise<StoredState> {
  const { snapshot, hardState, entries } = stored;
  const { committed, commit, appended } = buildStandaloneLog({
    memberId,
    confState: snapshot?.confState,
    hardState,
    entries,
    stored: databaseIndex,
    // Search the snapshot's JSON as plain text. A false match is harmless: it only selects another placeholder URL.
    isTaken: (url) => snapshot !== undefined && Buffer.from(snapshot.data).includes(url),
  });
  logger.child({ caller: "node/member/data/open-data" }).info(
    {
      "cluster-id": formatId(clusterId),
      "local-member-id": formatId(memberId),
      "commit-index": commit,
      "discarded-uncommitted-entries": entries.length - committed.length,
    },
    "forcing restart member",
  );
  if (appended.length > 0) await wal.append([{ entries: appended, hardState: undefined }], true);
  return {
    snapshot,
    hardState: { ...hardState, commit: commit + appended.length },
    entries: [...committed, ...appended],
  };
}

async function create(bootstrap: MemberBootstrap, options: WalOptions, openV3: OpenV3): Promise<Opened> {
  const { memberId, clusterId, isNew, members } = bootstrap;
  const log = options.logger.child({ caller: "node/member/data/open-data" });
  log.info({ "local-member-id": formatId(memberId), "cluster-id": formatId(clusterId) }, MSG.memberStarting);
  const entries = isNew ? buildFoundingEntries(members) : [];
  const last = entries.at(-1);
  const hardState = last === undefined ? EMPTY_HARD_STATE : { term: last.term, vote: 0n, commit: last.index };
  // Open the database before creating the WAL. Otherwise a leftover database that is rejected now would be accepted on
  // the next start.
  const v3 = await openV3(0);
  const wal = await createWal(options, { nodeId: memberId, clusterId }, { entries, hardState });
  const stored = { snapshot: undefined, hardState, entries };
  return { memberId, clusterId, stored, initialMembers: members, isJoining: !isNew, wal, v3 };
}
