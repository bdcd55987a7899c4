/** A machine's status, as its agent gives it. `quorate status`, doctor, health reports, liveness and recovery all use it. Pure. */

import type { MemberEvidence } from "#discovery-api/health/member-health.ts";
import { abbreviateToken } from "#discovery-api/messages/protocol.ts";
import type { Report, ReportedAlarm, ReportedMember } from "#discovery-api/signed/messages.ts";
import type { Protection } from "#discovery-api/signed/protection.ts";
import type { LogPosition } from "#etcd-api/peers/log-position.ts";
import type { DataFormat, ProgramVersion } from "#etcd-core/cluster/check-version.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import type { Problem } from "#lib/errors.ts";
import type { BackupStatus } from "./backups/backup-status.ts";
import type { PieceStatus, Reach } from "./backups/pieces.ts";
import type { Contact } from "./contact.ts";
import type { Lineage } from "./lineage.ts";
import type { AbortedAttempt, AttemptStep, OpenAttempt } from "./recovery/attempt.ts";

/** IDs are lower-case hex, and times are milliseconds since 1970 by that machine's clock. */
export interface MachineStatus extends Contact {
  /**
   * A random ID that is new for each agent process. It distinguishes one machine with two addresses from two copies of
   * one disk.
   */
  readonly instance: string;
  /** Changes with each restart, also if only the member restarts. */
  readonly run: string;
  /** Whether `quorate restart` ends the agent, and not only its member. */
  readonly exitsToRestart: boolean;
  /** Whether the machine has `--rejoin`. */
  readonly rejoins?: boolean | undefined;
  /** The settings that should be equal on all machines, by flag, without those that have their default. No secrets. */
  readonly settings: Readonly<Record<string, string>>;
  readonly activity: MachineActivity;
  readonly failure?: MemberFailure | undefined;
  readonly crashes?: MemberCrashes | undefined;
  /** The problems in spite of which the member was last started. */
  readonly warnings?: readonly StartWarning[] | undefined;
  /** The protection according to the member's settings, whether or not the member runs. */
  readonly protection?: Protection | undefined;
  /** Undefined if the machine has no data. */
  readonly data?: DataStatus | undefined;
  /** The data that the machine has moved aside. */
  readonly aside: readonly DataStatus[];
  /** Undefined unless the member's process runs. */
  readonly member?: MemberStatus | undefined;
  /** Whether the data belongs to a learner that this machine has started, and that has never had a vote. */
  readonly isUnpromoted?: boolean | undefined;
  /** Whether the member is being defragmented, or is about to be. Its clients then get no answers. */
  readonly isDefragmenting?: boolean | undefined;
  readonly faults: readonly MachineFault[];
  /** The cluster's alarms, if the member has just been able to read them. */
  readonly alarms?: readonly ReportedAlarm[] | undefined;
  /** The machines that this one has heard from lately. */
  readonly contacts: readonly Contact[];
  /** The wanted number of voters, as far as this machine knows. */
  readonly size?: number | undefined;

  readonly lineage?: Lineage | undefined;
  /** The highest generation for which this machine has been frozen, or 0. */
  readonly attemptedGeneration: number;
  readonly attempts: readonly OpenAttempt[];
  readonly aborted: readonly AbortedAttempt[];
  /** The attempt that this agent is driving right now. */
  readonly driving?: { readonly id: string; readonly step: AttemptStep } | undefined;
  /** Only an inspection lists backups, and only if there is a location to list. */
  readonly backups?: BackupListing | undefined;
  /** Why the machine could neither start a new cluster nor join one. Only an inspection tries that. */
  readonly obstacle?: Problem | undefined;
  /** The quota according to the member's settings. Only an inspection sets it. */
  readonly quotaBytes?: number | undefined;
  /** Whether the agent follows an order's `carryover`, and does not just drop that field. Only an inspection sets it. */
  readonly carriesOver?: boolean | undefined;
  /** Whether the machine has `--backup-to`. */
  readonly takesBackups: boolean;
  /** Whether it has `--backup-to none`. */
  readonly declinesBackups?: boolean | undefined;
  /** The names of the backups that an unfinished restore needs. */
  readonly heldBackups?: readonly string[] | undefined;
  /** Undefined unless this machine is expected to take backups. `isBackupOverdue` evaluates it. */
  readonly backup?: BackupStatus | undefined;
  /** Undefined unless the member runs, and continuous backup is on. */
  readonly pieces?: PieceStatus | undefined;
  /** Whether the agent defragments, compacts and disarms the NOSPACE alarm. */
  readonly managesSpace?: boolean | undefined;
  /** The current secret, and then the previous one while it is being replaced. */
  readonly secrets?: readonly SecretStatus[] | undefined;

  /** quorate's version. */
  readonly version: string;
  /** The version of the member's program at its last start or trial start. */
  readonly programVersion?: ProgramVersion | undefined;
  readonly freeBytes: number;
  /** Set if `--wal-dir` is on another file system than the data directory. */
  readonly freeWalBytes?: number | undefined;
  readonly time: number;
}

export interface MachineActivity {
  /** `failed` means that the member has exited or may not start. The agent keeps trying. */
  readonly type: "starting" | "running" | "waiting" | "frozen" | "failed" | "stopping";
  /** The reason for waiting. For `failed`, the member's last error. */
  readonly reason?: string | undefined;
  /**
   * A waiting machine's countdown: the time until it replaces the member that `reason` names, as of its last survey.
   * Undefined if it waits for anything else.
   */
  readonly leftMs?: number | undefined;
}

/** A machine's reason for waiting begins with these words until the machine has passed the checks for a join. */
export const CHECKING_JOIN = "it is joining cluster";

export interface StartWarning extends Problem {
  /** Set if the member accepts certificates that are in `--revoked`. */
  readonly ignoresRevoked?: boolean | undefined;
}

export interface MemberExit {
  /** 0 after a clean shutdown, and 128 plus the number of any other signal. */
  readonly code: number;
  /** One line that says why the member has exited, in its own words if it has logged a reason. */
  readonly error: string;
}

/** The failed starts since the member last served. It stays set during the next start, until the member serves. */
export interface MemberFailure extends Problem {
  /** Undefined if the agent has not started the member, for example because of its version. */
  readonly exitCode?: number | undefined;
  readonly attempts: number;
  /** How long ago the first of these starts failed, by that machine's monotonic clock. */
  readonly forMs: number;
}

/** The unexpected exits of a member that had served. Unlike a failure, they are not forgotten when it serves again. */
export interface MemberCrashes {
  /** Since the agent's start. */
  readonly count: number;
  /** Whether the recent ones reach the limit in `CRASHES`. */
  readonly areFrequent: boolean;
}

/** A part of the agent that is failing, even though the member may be running. */
export interface MachineFault extends Problem {
  readonly kind: "report" | "healing" | "backup" | "space" | "port";
  readonly code?: ErrorCode | undefined;
}

/** A summary of a data directory's files. */
export interface StoredData {
  /** Why the data cannot be used, if it is damaged. */
  readonly damage?: string | undefined;
  /** Set if `damage` only says that the files cannot be read. They may be intact, so they are never moved for that. */
  readonly isUnreadable?: boolean | undefined;
  /** The IDs are undefined only if the log is damaged or missing. */
  readonly clusterId?: string | undefined;
  readonly memberId?: string | undefined;
  /** The members after every entry of the log, committed or not. Empty if they cannot be read. */
  readonly members: readonly ReportedMember[];
  /** The last write at the time when the files were last read. Undefined if they could not be read. */
  readonly lastWrite?: LastWrite | undefined;
  /** As of the last time that the files were read, which is before the member's start. */
  readonly format?: DataFormat | undefined;
  /** Only an inspection reads this, and only from intact data. */
  readonly contents?: DataContents | undefined;
  /** The name of the `aside-…` folder. Undefined for the member's current data. */
  readonly folder?: string | undefined;
  /** The absolute path of the data directory, or of that folder. */
  readonly path: string;
}

/** The end of a member's log, and the time by which the log had got there. */
export interface LastWrite {
  readonly memberId: string;
  readonly entry: LogPosition;
  /** Milliseconds since 1970. */
  readonly time: number;
}

export interface DataContents {
  /** The last entry of the log, committed or not. */
  readonly lastEntry: LogPosition;
  /** The database's revision. The log may hold later writes. */
  readonly revision: number;
  /** The size of the database, and of the entries that it has not applied. */
  readonly bytes: number;
  /** When the database was last changed. */
  readonly writtenAt: number;
  /** The members that `quorate leave` or a shrink has removed, as this database records them. */
  readonly leftIds: readonly string[];
}

export interface DataStatus extends StoredData {
  readonly state: "intact" | "damaged" | "removed" | "left";
  readonly generation: number;
  /** Whether a recovery has replaced this data's cluster without all the writes that are in it. */
  readonly hasLostWrites: boolean;
}

/** The status that the agent reads from its own member. The optional fields are absent if the member does not reveal them. */
export interface MemberStatus {
  /** `starting` means that it serves no clients yet. etcd stays like that if it is restarted without a quorum. */
  readonly role: "leader" | "follower" | "no-leader" | "starting" | "unknown";
  /**
   * Whether it has just answered a linearizable read over gRPC, even with a permission error. Undefined if the agent
   * cannot connect to its member, for example because of a certificate.
   */
  readonly serves?: boolean | undefined;
  /** Whether it does not serve, but has lately applied entries, received a snapshot or worked on its start. */
  readonly isAdvancing?: boolean | undefined;
  /** Why the role is unknown, such as a certificate that is rejected. */
  readonly fault?: Problem | undefined;
  /** The member's own list, from its peer port. */
  readonly cluster?: ClusterMembers | undefined;
  readonly version?: string | undefined;
  /** The size of the database's file, which is what the quota limits. */
  readonly dbBytes?: number | undefined;
  /**
   * Roughly the size that would remain after a defragmentation. After a compaction, etcd only lowers it with the next
   * writes.
   */
  readonly dbInUseBytes?: number | undefined;
  /** The configured quota. Absent if the member has none. */
  readonly quotaBytes?: number | undefined;
  /** Whether the agent has started this newcomer without its quota, so that it cannot raise the NOSPACE alarm. */
  readonly isQuotaLifted?: boolean | undefined;
  /** Also true if an operator has asked for the defragmentation. etcd 3.4 does not reveal it. */
  readonly isDefragmenting?: boolean | undefined;
  readonly compactRevision?: number | undefined;
  readonly revision?: number | undefined;
  /** Rises with each change of a user or a role. */
  readonly authRevision?: number | undefined;
  /** Whether authentication is enabled. The agent only finds that out where it matters; see `UserProbe`. */
  readonly hasUsers?: boolean | undefined;
  /** The index of the last log entry that it has applied. */
  readonly appliedIndex?: number | undefined;
  /** The size of its database, and of the snapshot that it is receiving. */
  readonly snapshotBytes?: number | undefined;
  /** Counted since the member started, by the peer's ID. */
  readonly traffic?:
    | {
        readonly receivedBytes: CountsByPeer;
        readonly sendFailures: CountsByPeer;
        readonly roundTripSeconds?: CountsByPeer | undefined;
      }
    | undefined;
  /** The member's certificate that expires first. */
  readonly certificate?: { readonly file: string; readonly from: number; readonly until: number } | undefined;
}

type CountsByPeer = Readonly<Record<string, number>>;

/** Like all IDs in the agent, these are lower-case hex, as etcd prints them. Only etcd's protocols and files use numbers. */
export interface MemberIds {
  readonly clusterId: string;
  readonly memberId: string;
}

export interface ClusterMembers {
  readonly clusterId: string;
  readonly members: readonly ReportedMember[];
}

export interface BackupListing {
  /** The newest comes first. Backups that an attempt has found damaged are listed in `damaged` as well. */
  readonly found: readonly ListedBackup[];
  readonly damaged: readonly string[];
  /** Why the location could not be listed. */
  readonly problem?: string | undefined;
}

export interface ListedBackup {
  readonly name: string;
  readonly time: number;
  readonly clusterId: string;
  readonly generation: number;
  readonly revision: number;
  /** The backup has every write up to this entry. */
  readonly lastEntry: LogPosition;
  /** See `BackupInfo` for both. */
  readonly isOfStoppedMember?: boolean | undefined;
  readonly uncompressedBytes?: number | undefined;
  /** The size of the stored file. */
  readonly bytes: number;
  /** How far its pieces lead. Only set if it has any, and if the listing was asked for them. */
  readonly reach?: Reach | undefined;
}

/**
 * Whether the member claims to lead or to follow a leader. A member whose disk hangs never takes that back, so prefer
 * `isServing` or `isKeepingUp` wherever the answer is taken for health.
 */
export function hasLeader(member: MemberStatus | undefined): boolean {
  return member?.role === "leader" || member?.role === "follower";
}

/** Whether the member serves clients. If its agent cannot try a read, the member's own claim has to do. */
export function isServing(member: MemberStatus | undefined): boolean {
  return member?.serves ?? hasLeader(member);
}

/** Whether the member serves, or follows a leader as a learner or while it catches up. Its cluster then has a quorum. */
export function isKeepingUp({ data, member }: OwnMember): boolean {
  const isOnItsWay = member?.isAdvancing === true || isLearnerMachine({ data, member });
  return isServing(member) || (hasLeader(member) && isOnItsWay);
}

/** Whether the member's own list shows it as a learner. */
export function isLearnerMachine({ data, member }: OwnMember): boolean {
  return member?.cluster?.members.some(({ id, isLearner }) => id === data?.memberId && isLearner) === true;
}

interface OwnMember extends Pick<MachineStatus, "member"> {
  readonly data?: Pick<StoredData, "memberId"> | undefined;
}

/** Returns what an agent's answer shows about its member, for `judgeMember`. */
export function toMemberEvidence(machine: MachineStatus): MemberEvidence {
  const { activity, failure, data, member, alarms = [] } = machine;
  const isLearner = isLearnerMachine(machine);
  const serves = isServing(member) && !isLearner;
  // Right after a start, the agent has not measured any progress yet.
  const isAdvancing = member?.isAdvancing ?? member?.role === "starting";
  // Such a member answers at its peer port, but its agent cannot ask it more, for example because of a certificate.
  const isUnreadable = member?.role === "unknown" && member.cluster !== undefined;
  // The last failure no longer explains a member that is known to have got past its start. It has another problem.
  const isPastStart = (member?.serves === false || isUnreadable) && !isAdvancing;
  return {
    answers: true,
    hasFailed: activity.type === "failed" || (failure !== undefined && !serves && !isPastStart),
    serves,
    isAdvancing: isLearner || machine.isDefragmenting === true || isAdvancing,
    isCorrupt: alarms.some(({ type, member: id }) => type === "CORRUPT" && id === data?.memberId),
  };
}

export const BOTH_JOIN_URLS =
  "the new join URL in QUORATE_JOIN_URL and the old one in QUORATE_PREVIOUS_JOIN_URL";

export interface SecretStatus {
  /**
   * The token, shortened by `abbreviateToken`, so that a holder of the old secret does not learn the URL of the new
   * token's page.
   */
  readonly id: string;
  /** The ID of the secret that this one was made to replace. */
  readonly succeeds?: string | undefined;
  /** Whether the cluster has reported a backup that is encrypted with this secret. */
  readonly hasBackup: boolean;
}

export function describeSecret(
  token: string,
  report: Pick<Report, "succeeds" | "lastBackup"> | undefined,
): SecretStatus {
  return {
    id: abbreviateToken(token),
    succeeds: report?.succeeds,
    hasBackup: report?.lastBackup !== undefined,
  };
}

/** Stands for the free space of a file system that reports no size. */
export const UNKNOWN_FREE_BYTES = Number.MAX_SAFE_INTEGER;
