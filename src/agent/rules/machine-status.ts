/** A machine's status, as its agent gives it. `quorate status`, doctor, health reports, liveness and recovery all use it. Pure. */

import * as v from "valibot";
import type { MemberEvidence } from "#discovery-api/health/member-health.ts";
import { abbreviateToken } from "#discovery-api/messages/protocol.ts";
import type { Report, ReportedAlarm } from "#discovery-api/signed/messages.ts";
import { PROTECTION_LEVELS, type Protection } from "#discovery-api/signed/protection.ts";
import type { DataFormat, ProgramVersion } from "#etcd-core/cluster/check-version.ts";
import { defineObject, type InferReadonly } from "#lib/schema.ts";
import { BACKUP_STATUS } from "./backups/backup-status.ts";
import { PIECE_STATUS, REACH } from "./backups/pieces.ts";
import { CONTACT, MEMBERS } from "./contact.ts";
import { LINEAGE } from "./lineage.ts";
import { ABORTED_ATTEMPT, ATTEMPT_STEPS, OPEN_ATTEMPT } from "./recovery/attempt.ts";
import {
  ASIDE_FOLDER,
  ATTEMPT_ID,
  BACKUP_NAME,
  CAPPED_GENERATION,
  COUNT,
  defineList,
  definePattern,
  ERROR_CODE,
  GENERATION,
  ID,
  IDS,
  LIST_LENGTH_MAX,
  LOG_POSITION,
  NAME,
  PROBLEM,
  PROBLEM_FIELDS,
  PROSE,
  SIZE,
  TIME,
} from "./schemas.ts";

/** A machine's reason for waiting begins with these words until the machine has passed the checks for a join. */
export const CHECKING_JOIN = "it is joining cluster";

export interface MemberExit {
  /** 0 after a clean shutdown, and 128 plus the number of any other signal. */
  readonly code: number;
  /** One line that says why the member has exited, in its own words if it has logged a reason. */
  readonly error: string;
}

const BACKUPS_MAX = 100_000;
const SETTINGS_MAX = 500;

/** Like all IDs in the agent, these are lower-case hex, as etcd prints them. Only etcd's protocols and files use numbers. */
export const MEMBER_IDS = v.object({ clusterId: ID, memberId: ID });
export type MemberIds = InferReadonly<typeof MEMBER_IDS>;

export const CLUSTER = v.object({ clusterId: ID, members: MEMBERS });
export type ClusterMembers = InferReadonly<typeof CLUSTER>;

const ACTIVITY = v.object({
  /** `failed` means that the member has exited or may not start. The agent keeps trying. */
  type: v.picklist(["starting", "running", "waiting", "frozen", "failed", "stopping"]),
  /** The reason for waiting. For `failed`, the member's last error. */
  reason: v.optional(PROSE),
  /**
   * A waiting machine's countdown: the time until it replaces the member that `reason` names, as of its last survey.
   * Undefined if it waits for anything else.
   */
  leftMs: v.optional(COUNT),
});
export type MachineActivity = InferReadonly<typeof ACTIVITY>;

const START_WARNING = v.object({
  ...PROBLEM_FIELDS,
  /** Set if the member accepts certificates that are in `--revoked`. */
  ignoresRevoked: v.optional(v.boolean()),
});
export type StartWarning = InferReadonly<typeof START_WARNING>;

/** The failed starts since the member last served. It stays set during the next start, until the member serves. */
const MEMBER_FAILURE = v.object({
  ...PROBLEM_FIELDS,
  /** Undefined if the agent has not started the member, for example because of its version. */
  exitCode: v.optional(COUNT),
  attempts: COUNT,
  /** How long ago the first of these starts failed, by that machine's monotonic clock. */
  forMs: COUNT,
});
export type MemberFailure = InferReadonly<typeof MEMBER_FAILURE>;

/** The unexpected exits of a member that had served. Unlike a failure, they are not forgotten when it serves again. */
const MEMBER_CRASHES = v.object({
  /** Since the agent's start. */
  count: COUNT,
  /** Whether the recent ones reach the limit in `CRASHES`. */
  areFrequent: v.boolean(),
});
export type MemberCrashes = InferReadonly<typeof MEMBER_CRASHES>;

/** A part of the agent that is failing, even though the member may be running. */
const MACHINE_FAULT = v.object({
  ...PROBLEM_FIELDS,
  kind: v.picklist(["report", "healing", "backup", "space", "port"]),
  code: v.optional(ERROR_CODE),
});
export type MachineFault = InferReadonly<typeof MACHINE_FAULT>;

/** The end of a member's log, and the time by which the log had got there. */
export const LAST_WRITE = v.object({
  memberId: ID,
  entry: LOG_POSITION,
  /** Milliseconds since 1970. */
  time: TIME,
});
export type LastWrite = InferReadonly<typeof LAST_WRITE>;

const DATA_CONTENTS = v.object({
  /** The last entry of the log, committed or not. */
  lastEntry: LOG_POSITION,
  /** The database's revision. The log may hold later writes. */
  revision: COUNT,
  /** The size of the database, and of the entries that it has not applied. */
  bytes: COUNT,
  /** When the database was last changed. */
  writtenAt: TIME,
  /** The members that `quorate leave` or a shrink has removed, as this database records them. */
  leftIds: IDS,
});
export type DataContents = InferReadonly<typeof DATA_CONTENTS>;

/** A summary of a data directory's files. */
const STORED_DATA = v.object({
  /** Why the data cannot be used, if it is damaged. */
  damage: v.optional(PROSE),
  /** Set if `damage` only says that the files cannot be read. They may be intact, so they are never moved for that. */
  isUnreadable: v.optional(v.boolean()),
  /** The IDs are undefined only if the log is damaged or missing. */
  clusterId: v.optional(ID),
  memberId: v.optional(ID),
  /** The members after every entry of the log, committed or not. Empty if they cannot be read. */
  members: MEMBERS,
  /** The last write at the time when the files were last read. Undefined if they could not be read. */
  lastWrite: v.optional(LAST_WRITE),
  /** As of the last time that the files were read, which is before the member's start. */
  format: v.optional(
    defineObject<DataFormat>({
      clusterVersion: v.optional(NAME),
      hasV2Entries: v.boolean(),
      hasStaleLearners: v.boolean(),
    }),
  ),
  /** Only an inspection reads this, and only from intact data. */
  contents: v.optional(DATA_CONTENTS),
  /** The name of the `aside-…` folder. Undefined for the member's current data. */
  folder: v.optional(ASIDE_FOLDER),
  /** The absolute path of the data directory, or of that folder. */
  path: NAME,
});
export type StoredData = InferReadonly<typeof STORED_DATA>;

const DATA_STATUS = v.object({
  ...STORED_DATA.entries,
  state: v.picklist(["intact", "damaged", "removed", "left"]),
  generation: CAPPED_GENERATION,
  /** Whether a recovery has replaced this data's cluster without all the writes that are in it. */
  hasLostWrites: v.boolean(),
});
export type DataStatus = InferReadonly<typeof DATA_STATUS>;

const COUNTS_BY_PEER = v.pipe(v.record(ID, COUNT), v.maxEntries(LIST_LENGTH_MAX));

/** The status that the agent reads from its own member. The optional fields are absent if the member does not reveal them. */
const MEMBER_STATUS = v.object({
  /** `starting` means that it serves no clients yet. etcd stays like that if it is restarted without a quorum. */
  role: v.picklist(["leader", "follower", "no-leader", "starting", "unknown"]),
  /**
   * Whether it has just answered a linearizable read over gRPC, even with a permission error. Undefined if the agent
   * cannot connect to its member, for example because of a certificate.
   */
  serves: v.optional(v.boolean()),
  /** Whether it does not serve, but has lately applied entries, received a snapshot or worked on its start. */
  isAdvancing: v.optional(v.boolean()),
  /** Why the role is unknown, such as a certificate that is rejected. */
  fault: v.optional(PROBLEM),
  /** The member's own list, from its peer port. */
  cluster: v.optional(CLUSTER),
  version: v.optional(PROSE),
  /** The size of the database's file, which is what the quota limits. */
  dbBytes: v.optional(COUNT),
  /**
   * Roughly the size that would remain after a defragmentation. After a compaction, etcd only lowers it with the next
   * writes.
   */
  dbInUseBytes: v.optional(COUNT),
  /** The configured quota. Absent if the member has none. */
  quotaBytes: v.optional(COUNT),
  /** Whether the agent has started this newcomer without its quota, so that it cannot raise the NOSPACE alarm. */
  isQuotaLifted: v.optional(v.boolean()),
  /** Also true if an operator has asked for the defragmentation. etcd 3.4 does not reveal it. */
  isDefragmenting: v.optional(v.boolean()),
  compactRevision: v.optional(COUNT),
  revision: v.optional(COUNT),
  /** Rises with each change of a user or a role. */
  authRevision: v.optional(COUNT),
  /** Whether authentication is enabled. The agent only finds that out where it matters; see `UserProbe`. */
  hasUsers: v.optional(v.boolean()),
  /** The index of the last log entry that it has applied. */
  appliedIndex: v.optional(COUNT),
  /** The size of its database, and of the snapshot that it is receiving. */
  snapshotBytes: v.optional(COUNT),
  /** Counted since the member started, by the peer's ID. */
  traffic: v.optional(
    v.object({
      receivedBytes: COUNTS_BY_PEER,
      sendFailures: COUNTS_BY_PEER,
      roundTripSeconds: v.optional(COUNTS_BY_PEER),
    }),
  ),
  /** The member's certificate that expires first. */
  certificate: v.optional(v.object({ file: NAME, from: TIME, until: TIME })),
});
export type MemberStatus = InferReadonly<typeof MEMBER_STATUS>;

export const LISTED_BACKUP = v.object({
  name: BACKUP_NAME,
  time: TIME,
  clusterId: ID,
  generation: CAPPED_GENERATION,
  revision: COUNT,
  /** The backup has every write up to this entry. */
  lastEntry: LOG_POSITION,
  /** See `BackupInfo` for both. */
  isOfStoppedMember: v.optional(v.boolean()),
  uncompressedBytes: v.optional(COUNT),
  /** The size of the stored file. */
  bytes: COUNT,
  /** How far its pieces lead. Only set if it has any, and if the listing was asked for them. */
  reach: v.optional(REACH),
});
export type ListedBackup = InferReadonly<typeof LISTED_BACKUP>;

const BACKUP_LISTING = v.object({
  /** The newest comes first. Backups that an attempt has found damaged are listed in `damaged` as well. */
  found: defineList(LISTED_BACKUP, BACKUPS_MAX),
  damaged: defineList(BACKUP_NAME, BACKUPS_MAX),
  /** Why the location could not be listed. */
  problem: v.optional(PROSE),
});
export type BackupListing = InferReadonly<typeof BACKUP_LISTING>;

const SECRET_STATUS = v.object({
  /**
   * The token, shortened by `abbreviateToken`, so that a holder of the old secret does not learn the URL of the new
   * token's page.
   */
  id: NAME,
  /** The ID of the secret that this one was made to replace. */
  succeeds: v.optional(NAME),
  /** Whether the cluster has reported a backup that is encrypted with this secret. */
  hasBackup: v.boolean(),
});
export type SecretStatus = InferReadonly<typeof SECRET_STATUS>;

const LEVEL_FIELDS = { peer: v.picklist(PROTECTION_LEVELS), client: v.picklist(PROTECTION_LEVELS) };
const PROTECTION = defineObject<Protection>({
  ...LEVEL_FIELDS,
  remote: v.optional(v.object(LEVEL_FIELDS)),
  allowsLess: v.optional(v.boolean()),
});

/** The fields that a machine's status takes from its stored state. */
export const RECOVERY_FIELDS = {
  lineage: v.optional(LINEAGE),
  /** The highest generation for which this machine has been frozen, or 0. */
  attemptedGeneration: GENERATION,
  attempts: defineList(OPEN_ATTEMPT),
  /** This machine's own attempts that will never commit. */
  aborted: defineList(ABORTED_ATTEMPT),
};

/** IDs are lower-case hex, and times are milliseconds since 1970 by that machine's clock. */
export const MACHINE_STATUS = v.object({
  ...CONTACT.entries,
  ...RECOVERY_FIELDS,
  /**
   * A random ID that is new for each agent process. It distinguishes one machine with two addresses from two copies of
   * one disk.
   */
  instance: ID,
  /** Changes with each restart, also if only the member restarts. */
  run: NAME,
  /** Whether `quorate restart` ends the agent, and not only its member. */
  exitsToRestart: v.boolean(),
  /** Whether the machine has `--rejoin`. */
  rejoins: v.optional(v.boolean()),
  /** The settings that should be equal on all machines, by flag, without those that have their default. No secrets. */
  settings: v.pipe(v.record(definePattern(/^--[\w.-]{1,99}$/), PROSE), v.maxEntries(SETTINGS_MAX)),
  activity: ACTIVITY,
  failure: v.optional(MEMBER_FAILURE),
  crashes: v.optional(MEMBER_CRASHES),
  /** The problems in spite of which the member was last started. */
  warnings: v.optional(defineList(START_WARNING)),
  /** The protection according to the member's settings, whether or not the member runs. */
  protection: v.optional(PROTECTION),
  /** Undefined if the machine has no data. */
  data: v.optional(DATA_STATUS),
  /** The data that the machine has moved aside. */
  aside: defineList(DATA_STATUS),
  /** Undefined unless the member's process runs. */
  member: v.optional(MEMBER_STATUS),
  /** Whether the data belongs to a learner that this machine has started, and that has never had a vote. */
  isUnpromoted: v.optional(v.boolean()),
  /** Whether the member is being defragmented, or is about to be. Its clients then get no answers. */
  isDefragmenting: v.optional(v.boolean()),
  faults: defineList(MACHINE_FAULT),
  /** The machines that this one has heard from lately. */
  contacts: defineList(CONTACT),
  /** The wanted number of voters, as far as this machine knows. */
  size: v.optional(SIZE),
  /** The attempt that this agent is driving right now. */
  driving: v.optional(v.object({ id: ATTEMPT_ID, step: v.picklist(ATTEMPT_STEPS) })),
  /** Only an inspection lists backups, and only if there is a location to list. */
  backups: v.optional(BACKUP_LISTING),
  /** Why the machine could neither start a new cluster nor join one. Only an inspection tries that. */
  obstacle: v.optional(PROBLEM),
  /** The quota according to the member's settings. Only an inspection sets it. */
  quotaBytes: v.optional(COUNT),
  /** The cluster's alarms, if the member has just been able to read them. */
  alarms: v.optional(defineList(defineObject<ReportedAlarm>({ member: ID, type: NAME }))),
  /** Whether the agent follows an order's `carryover`, and does not just drop that field. Only an inspection sets it. */
  carriesOver: v.optional(v.boolean()),
  /** Whether the machine has `--backup-to`. */
  takesBackups: v.boolean(),
  /** Whether it has `--backup-to none`. */
  declinesBackups: v.optional(v.boolean()),
  /** The names of the backups that an unfinished restore needs. */
  heldBackups: v.optional(defineList(BACKUP_NAME)),
  /** Undefined unless this machine is expected to take backups. `isBackupOverdue` evaluates it. */
  backup: v.optional(BACKUP_STATUS),
  /** Undefined unless the member runs, and continuous backup is on. */
  pieces: v.optional(PIECE_STATUS),
  /** Whether the agent defragments, compacts and disarms the NOSPACE alarm. */
  managesSpace: v.optional(v.boolean()),
  /** The current secret, and then the previous one while it is being replaced. */
  secrets: v.optional(defineList(SECRET_STATUS)),
  /** quorate's version. */
  version: NAME,
  /** The version of the member's program at its last start or trial start. */
  programVersion: v.optional(
    defineObject<ProgramVersion>({ own: NAME, newest: v.optional(NAME), isNode: v.optional(v.boolean()) }),
  ),
  freeBytes: COUNT,
  /** Set if `--wal-dir` is on another file system than the data directory. */
  freeWalBytes: v.optional(COUNT),
  time: TIME,
});
export type MachineStatus = InferReadonly<typeof MACHINE_STATUS>;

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
