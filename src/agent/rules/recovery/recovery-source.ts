/** The data from which a new cluster could start, and how two such sources of one cluster compare. Pure. */

import { listVoters } from "#discovery-api/signed/members.ts";
import { comparePositions, type LogPosition } from "#etcd-api/peers/log-position.ts";
import { isMajority } from "#lib/quorum.ts";
import { getReach, isLater } from "../backups/pieces.ts";
import {
  type DataStatus,
  isKeepingUp,
  isServing,
  type ListedBackup,
  type MachineStatus,
} from "../machine-status.ts";
import { type AnsweringMachine, listData } from "../machine-survey.ts";
import type { SourceId } from "./recovery-request.ts";

/**
 * A stand-in position for a running leader. Its log cannot be read while it grows, but it has every acknowledged write.
 */
const LEADER_LOG: LogPosition = { term: Number.MAX_SAFE_INTEGER, index: Number.MAX_SAFE_INTEGER };
/**
 * A stand-in position for a running follower, whose log cannot be read either. It ranks above every log that has
 * stopped growing.
 */
const FOLLOWER_LOG: LogPosition = { ...LEADER_LOG, index: LEADER_LOG.index - 1 };

/** Exactly one of `data` and `backup` is set. */
export interface RecoverySource {
  readonly machine: AnsweringMachine;
  readonly data?: DataStatus | undefined;
  readonly backup?: ListedBackup | undefined;
  readonly clusterId: string;
  readonly generation: number;
  readonly lastEntry: LogPosition;
  readonly revision: number;
  readonly bytes: number;
}

/**
 * Lists the machines' data as sources. It includes the empty log of a member that has just joined, because that counts
 * towards a majority of logs.
 */
export function listDataSources(machines: readonly AnsweringMachine[]): readonly RecoverySource[] {
  return machines.flatMap((machine) =>
    listData(machine).flatMap((data) => {
      const { clusterId, generation, contents } = data;
      if (clusterId === undefined || data.damage !== undefined) return [];
      if (contents !== undefined) return [{ ...contents, machine, data, clusterId, generation }];
      const { member } = machine;
      if (member === undefined || !isBeingServed({ machine, data })) return [];
      const lastEntry = member.role === "leader" ? LEADER_LOG : FOLLOWER_LOG;
      const { revision = 0, dbBytes: bytes = 0 } = member;
      return [{ machine, data, clusterId, generation, lastEntry, revision, bytes }];
    }),
  );
}

/**
 * Lists the intact backups, with their pieces, as sources. A backup in a shared location appears once for each machine
 * that can fetch it.
 */
export function listBackupSources(machines: readonly AnsweringMachine[]): readonly RecoverySource[] {
  const damaged = new Set(machines.flatMap(({ backups }) => backups?.damaged ?? []));
  return machines.flatMap((machine) =>
    (machine.backups?.found ?? [])
      .filter(({ name }) => !damaged.has(name))
      .map((backup) => {
        const { clusterId, generation, bytes, uncompressedBytes = bytes, reach } = backup;
        const { lastEntry, revision } = getReach(backup);
        return {
          machine,
          backup,
          clusterId,
          generation,
          lastEntry,
          revision,
          bytes: uncompressedBytes + (reach?.bytes ?? 0),
        };
      }),
  );
}

/**
 * Whether the source has every write that its cluster has acknowledged.
 * @param all The sources of that cluster.
 */
export function isComplete(source: RecoverySource, all: readonly RecoverySource[]): boolean {
  // A backup holds only committed entries. So if a backup is ahead of a majority's logs, those disks must have been
  // rolled back.
  const isRolledBack = all.some(
    ({ backup, lastEntry }) => backup !== undefined && lastEntry.index > source.lastEntry.index,
  );
  return !isRolledBack && isElectable(source, all);
}

/** Whether the log is as up to date as those of a majority, so that it has every committed entry (Raft paper §5.4.1). */
function isElectable(source: RecoverySource, all: readonly RecoverySource[]): boolean {
  const voters = listVoters(source.data?.members);
  const compared = voters.filter(({ id }) => {
    const copies = all.filter(({ data }) => data?.memberId === id);
    return copies.length > 0 && copies.every((copy) => !hasNewerLog(copy, source));
  });
  return source.lastEntry.index > 0 && isMajority(compared.length, voters.length);
}

/** Whether the source is a backup with acknowledged writes that the members of its cluster no longer have. */
export function isAheadOfMembers(source: RecoverySource, sources: readonly RecoverySource[]): boolean {
  const { backup, clusterId, lastEntry } = source;
  // A stopped member's log can end with entries that were never committed.
  if (backup === undefined || backup.isOfStoppedMember) return false;
  // A machine that has answered before the backup's last write may have received that write since.
  const members = sources
    .filter((each) => each.clusterId === clusterId && each.data !== undefined && !isInactive(each))
    .filter(({ machine }) => isLater(machine.time, getReach(backup)));
  const serving = members.map(({ machine }) => machine.member).filter(isServing);
  const revisions = serving.map((member) => member?.revision ?? Number.POSITIVE_INFINITY);
  if (revisions.length > 0 && Math.max(...revisions) < source.revision) return true;
  // A member that has only just begun to serve may have new writes, while the others' logs still show the rollback.
  const isBehind = (member: RecoverySource): boolean =>
    hasNewerLog(source, member) || member.lastEntry.index < lastEntry.index;
  return members.some((member) => isElectable(member, members) && isBehind(member));
}

/** Whether the log of `a` is more up to date than the log of `b`. Both must belong to the same cluster. */
export function hasNewerLog(a: RecoverySource, b: RecoverySource): boolean {
  return comparePositions(a.lastEntry, b.lastEntry) > 0;
}

/** Whether the data is no longer in use, because its member was removed or because it was moved aside. */
export function isInactive({ data }: RecoverySource): boolean {
  return data !== undefined && (data.state !== "intact" || data.folder !== undefined);
}

/** Whether a member with a quorum is running on this data. */
export function isBeingServed({ machine, data }: Pick<RecoverySource, "machine" | "data">): boolean {
  return data !== undefined && data === machine.data && isKeepingUp(machine);
}

export function hasDiskSpace({ machine, bytes }: RecoverySource): boolean {
  return findShortage(machine, bytes) === undefined;
}

export function identifySource({ machine, data, backup }: RecoverySource): SourceId {
  return { instance: machine.instance, folder: data?.folder, backup: backup?.name };
}

export function isSameSource(source: RecoverySource, id: SourceId | undefined): boolean {
  const { instance, folder, backup } = identifySource(source);
  return instance === id?.instance && folder === id.folder && backup === id.backup;
}

/** A member keeps one log segment of 64 MB open, and a second one ready. */
const LOG_BYTES = 128_000_000;
/**
 * How many times the database's size must be free. At most two copies exist beside the original. At first they are a
 * working copy, to which the log is applied, and its export. Later they are that export and the new database. The room
 * for a third copy allows for SQLite's own log, and for the different sizes of the two formats.
 */
const COPIES = 3;
/** The minimum applies if the source's size is unknown, for example if the member is down because its disk is full. */
const SPACE_BYTES_MIN = 1_000_000;

interface DiskSpace {
  readonly folder: "data directory" | "--wal-dir";
  readonly requiredBytes: number;
  readonly freeBytes: number;
}

/**
 * Returns the first of the machine's disks that has too little room to build a cluster from a source of this size.
 * @param copies 1 for a machine that only joins the cluster.
 */
export function findShortage(
  { freeBytes, freeWalBytes }: Pick<MachineStatus, "freeBytes" | "freeWalBytes">,
  sourceBytes: number,
  copies = COPIES,
): DiskSpace | undefined {
  const requiredBytes = Math.max(
    copies * sourceBytes + (freeWalBytes === undefined ? LOG_BYTES : 0),
    SPACE_BYTES_MIN,
  );
  if (freeBytes < requiredBytes) return { folder: "data directory", requiredBytes, freeBytes };
  if (freeWalBytes === undefined || freeWalBytes >= LOG_BYTES) return undefined;
  return { folder: "--wal-dir", requiredBytes: LOG_BYTES, freeBytes: freeWalBytes };
}
