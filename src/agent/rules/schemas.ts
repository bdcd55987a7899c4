/**
 * The shapes of everything that crosses the agent's port, and of the agent's state file. Unknown fields are dropped, so
 * that a newer agent can add some. The limits lie far above what a real cluster reaches. Pure.
 */

import * as v from "valibot";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { PROTECTION_LEVELS, type Protection } from "#discovery-api/signed/protection.ts";
import type { LogPosition } from "#etcd-api/peers/log-position.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import type { Problem } from "#lib/errors.ts";
import { defineInteger, defineObject, type Schema } from "#lib/schema.ts";
import { truncate } from "#lib/truncate.ts";
import type {
  BackupRequest,
  CallBackRequest,
  CallBackResult,
  InspectionQuery,
  PieceQuery,
  RestartOrder,
  RestartResult,
} from "./agent-api.ts";
import type { AgentState, Greeting, HeldBackup, RememberedBackups, RememberedMember } from "./agent-state.ts";
import type { BackupStatus } from "./backups/backup-status.ts";
import type { PieceStatus, Reach } from "./backups/pieces.ts";
import {
  type BackupState,
  type Differences,
  EXAMPLES_MAX,
  KEY_STATES,
  type KeyGroup,
  type KeySummary,
  type LeaseSummary,
  type PrefixOrder,
  type PreviewOrder,
} from "./backups/restored-keys.ts";
import type { Contact } from "./contact.ts";
import type { Lineage, ReplacedCluster } from "./lineage.ts";
import type {
  BackupListing,
  ClusterMembers,
  DataContents,
  DataStatus,
  LastWrite,
  ListedBackup,
  MachineActivity,
  MachineFault,
  MachineStatus,
  MemberFailure,
  MemberStatus,
  StartWarning,
} from "./machine-status.ts";
import { type AbortedAttempt, ATTEMPT_STEPS, type Attempt, type OpenAttempt } from "./recovery/attempt.ts";
import type {
  AppliedPieces,
  BackupOrigin,
  Carryover,
  RecoveryOrder,
  RecoveryRequest,
  ReportHint,
  RestoreTarget,
  SourceId,
} from "./recovery/recovery-request.ts";

/** A longer list is rejected. */
const LIST_LENGTH_MAX = 10_000;
const BACKUPS_MAX = 100_000;
const SETTINGS_MAX = 500;
/** A longer name, URL or path is rejected. */
const NAME_LENGTH_MAX = 4096;
/**
 * A longer text is truncated instead of rejected, because a long error message must not make a machine look
 * unreachable.
 */
const PROSE_LENGTH_MAX = 65_536;
/** Above generation 9,007, the revisions would no longer be safe integers. */
const GENERATION_MAX = 9000;
/** The range of a Date (ECMA-262 §21.4.1.1). */
const TIME_MS_MAX = 8.64e15;

function defineList<T>(item: Schema<T>, lengthMax = LIST_LENGTH_MAX): Schema<readonly T[]> {
  return v.pipe(v.array(item), v.maxLength(lengthMax));
}

function definePattern(pattern: RegExp): v.GenericSchema<string> {
  return v.pipe(v.string(), v.regex(pattern));
}

const NAME = v.pipe(v.string(), v.maxLength(NAME_LENGTH_MAX));
const PROSE = v.pipe(
  v.string(),
  v.transform((text) => truncate(text, PROSE_LENGTH_MAX)),
);
const COUNT = v.pipe(v.number(), v.finite(), v.minValue(0));
const TIME = v.pipe(v.number(), v.minValue(-TIME_MS_MAX), v.maxValue(TIME_MS_MAX));
const SIZE = defineInteger(0, LIST_LENGTH_MAX);
const GENERATION = defineInteger(0, GENERATION_MAX);
/**
 * A generation copied from a report or a backup's name. It is capped instead of rejected, so that a forged value cannot
 * make a whole status or state invalid.
 */
const CAPPED_GENERATION = v.pipe(COUNT, v.integer(), v.toMaxValue(GENERATION_MAX));
const ID = definePattern(/^[0-9a-f]{1,16}$/);
const IDS = defineList(ID);
const ATTEMPT_ID = definePattern(/^[0-9a-f]{32}$/);
const KEY = definePattern(/^[0-9a-f]{64}$/);
/** These two names are appended to a directory's path, so they must not be able to escape from the directory. */
const ASIDE_FOLDER = definePattern(/^aside-[^/]{0,249}$/);
const BACKUP_NAME = definePattern(/^\w[\w.-]{0,254}$/);
/**
 * Accepts any code, because a newer agent may send codes that this version does not know. Those match nothing, so they
 * do no harm.
 */
const ERROR_CODE = definePattern(/^\w{1,64}$/) as Schema<ErrorCode>;

const PROBLEM_FIELDS = { problem: PROSE, advice: v.optional(PROSE) };

export const PORT = defineInteger(1, 65_535);

const CONTACT_FIELDS = { name: NAME, peerUrls: defineList(NAME), agentPort: v.optional(PORT) };
const CONTACT = defineObject<Contact>(CONTACT_FIELDS);

const MEMBERS = defineList(
  defineObject<ReportedMember>({
    ...CONTACT_FIELDS,
    id: ID,
    clientUrls: defineList(NAME),
    isLearner: v.boolean(),
  }),
);
const CLUSTER_FIELDS = { clusterId: ID, members: MEMBERS };
const CLUSTER = defineObject<ClusterMembers>(CLUSTER_FIELDS);

const LOG_POSITION = defineObject<LogPosition>({ term: COUNT, index: COUNT });
const LAST_WRITE = defineObject<LastWrite>({ memberId: ID, entry: LOG_POSITION, time: TIME });

const REPLACED_CLUSTER = defineObject<ReplacedCluster>({
  clusterId: ID,
  generation: CAPPED_GENERATION,
  contacts: defineList(CONTACT),
  lastEntry: LOG_POSITION,
  revision: COUNT,
  isFinal: v.boolean(),
});

const LINEAGE = defineObject<Lineage>({
  ...CLUSTER_FIELDS,
  generation: GENERATION,
  size: SIZE,
  replaces: defineList(REPLACED_CLUSTER),
  leftIds: IDS,
});

const ATTEMPT_FIELDS = {
  id: ATTEMPT_ID,
  generation: GENERATION,
  clusterId: ID,
  chosen: CONTACT,
  replaces: IDS,
  command: PROSE,
  typedCommand: v.optional(PROSE),
  backup: v.optional(BACKUP_NAME),
};

export const ATTEMPT = defineObject<Attempt>(ATTEMPT_FIELDS);

const RECOVERY_FIELDS = {
  lineage: v.optional(LINEAGE),
  attemptedGeneration: GENERATION,
  attempts: defineList(defineObject<OpenAttempt>({ ...ATTEMPT_FIELDS, isOwn: v.boolean() })),
  aborted: defineList(defineObject<AbortedAttempt>({ ...PROBLEM_FIELDS, id: ATTEMPT_ID })),
};

const REMEMBERED_MEMBER = defineObject<RememberedMember>({
  ...CLUSTER_FIELDS,
  memberId: ID,
  generation: v.optional(CAPPED_GENERATION),
  removal: v.optional(v.picklist(["removed", "left"])),
});

const BACKUP_STATUS = defineObject<BackupStatus>({
  lastAt: v.optional(TIME),
  dueAt: TIME,
  intervalMs: COUNT,
});

export const AGENT_STATE = defineObject<AgentState>({
  ...RECOVERY_FIELDS,
  token: v.optional(NAME),
  previousToken: v.optional(NAME),
  member: v.optional(REMEMBERED_MEMBER),
  lastWrite: v.optional(LAST_WRITE),
  unpromoted: v.optional(v.object({ clusterId: ID, count: COUNT })),
  liftsQuotaIn: v.optional(ID),
  mayFence: v.optional(v.boolean()),
  founding: v.optional(v.picklist(["install", "start"])),
  backup: v.optional(defineObject<RememberedBackups>({ clusterId: ID, token: NAME, status: BACKUP_STATUS })),
  heldBackups: v.optional(
    defineList(defineObject<HeldBackup>({ name: BACKUP_NAME, generation: GENERATION, since: TIME })),
  ),
});

export const GREETING = defineObject<Greeting>({
  from: CONTACT,
  serving: v.optional(CLUSTER),
  lineage: v.optional(LINEAGE),
  abortedIds: defineList(ATTEMPT_ID),
});

export const CALL_BACK_REQUEST = defineObject<CallBackRequest>({
  ...CONTACT_FIELDS,
  instance: ID,
  clusterId: v.optional(ID),
});

export const CALL_BACK_RESULT = defineObject<CallBackResult>({
  peerFailure: v.optional(PROSE),
  agentFailure: v.optional(PROSE),
});

const DATA_CONTENTS = defineObject<DataContents>({
  lastEntry: LOG_POSITION,
  revision: COUNT,
  bytes: COUNT,
  writtenAt: TIME,
  leftIds: IDS,
});

const DATA_STATUS = defineObject<DataStatus>({
  damage: v.optional(PROSE),
  isUnreadable: v.optional(v.boolean()),
  clusterId: v.optional(ID),
  memberId: v.optional(ID),
  members: MEMBERS,
  lastWrite: v.optional(LAST_WRITE),
  format: v.optional(
    v.object({ clusterVersion: v.optional(NAME), hasV2Entries: v.boolean(), hasStaleLearners: v.boolean() }),
  ),
  contents: v.optional(DATA_CONTENTS),
  folder: v.optional(ASIDE_FOLDER),
  path: NAME,
  state: v.picklist(["intact", "damaged", "removed", "left"]),
  generation: CAPPED_GENERATION,
  hasLostWrites: v.boolean(),
});

const COUNTS_BY_PEER = v.pipe(v.record(ID, COUNT), v.maxEntries(LIST_LENGTH_MAX));

const MEMBER_STATUS = defineObject<MemberStatus>({
  role: v.picklist(["leader", "follower", "no-leader", "starting", "unknown"]),
  serves: v.optional(v.boolean()),
  isAdvancing: v.optional(v.boolean()),
  fault: v.optional(defineObject<Problem>(PROBLEM_FIELDS)),
  cluster: v.optional(CLUSTER),
  version: v.optional(PROSE),
  dbBytes: v.optional(COUNT),
  dbInUseBytes: v.optional(COUNT),
  quotaBytes: v.optional(COUNT),
  isQuotaLifted: v.optional(v.boolean()),
  isDefragmenting: v.optional(v.boolean()),
  compactRevision: v.optional(COUNT),
  revision: v.optional(COUNT),
  authRevision: v.optional(COUNT),
  hasUsers: v.optional(v.boolean()),
  appliedIndex: v.optional(COUNT),
  snapshotBytes: v.optional(COUNT),
  traffic: v.optional(
    v.object({
      receivedBytes: COUNTS_BY_PEER,
      sendFailures: COUNTS_BY_PEER,
      roundTripSeconds: v.optional(COUNTS_BY_PEER),
    }),
  ),
  certificate: v.optional(v.object({ file: NAME, from: TIME, until: TIME })),
});

export const BACKUP_REQUEST = defineObject<BackupRequest>({ taken: defineList(BACKUP_NAME) });

export const RESTART_ORDER = defineObject<RestartOrder>({ run: NAME, force: v.boolean() });
export const RESTART_RESULT = defineObject<RestartResult>({ waitingFor: v.optional(PROSE) });

const REACH = defineObject<Reach>({
  time: TIME,
  revision: COUNT,
  lastEntry: LOG_POSITION,
  bytes: COUNT,
  isAtTarget: v.optional(v.boolean()),
  doubt: v.optional(PROSE),
  isRewound: v.optional(v.boolean()),
  rollback: v.optional(PROSE),
  problem: v.optional(PROSE),
});

const PIECE_STATUS = defineObject<PieceStatus>({
  intervalMs: COUNT,
  lagMs: v.optional(COUNT),
  backup: v.optional(BACKUP_NAME),
  problem: v.optional(PROSE),
});

export const LISTED_BACKUP = defineObject<ListedBackup>({
  name: BACKUP_NAME,
  time: TIME,
  clusterId: ID,
  generation: CAPPED_GENERATION,
  revision: COUNT,
  lastEntry: LOG_POSITION,
  isOfStoppedMember: v.optional(v.boolean()),
  uncompressedBytes: v.optional(COUNT),
  bytes: COUNT,
  reach: v.optional(REACH),
});

const BACKUP_LISTING = defineObject<BackupListing>({
  found: defineList(LISTED_BACKUP, BACKUPS_MAX),
  damaged: defineList(BACKUP_NAME, BACKUPS_MAX),
  problem: v.optional(PROSE),
});

const ACTIVITY = defineObject<MachineActivity>({
  type: v.picklist(["starting", "running", "waiting", "frozen", "failed", "stopping"]),
  reason: v.optional(PROSE),
  leftMs: v.optional(COUNT),
});

const MEMBER_FAILURE = defineObject<MemberFailure>({
  ...PROBLEM_FIELDS,
  exitCode: v.optional(COUNT),
  attempts: COUNT,
  forMs: COUNT,
});

const MACHINE_FAULT = defineObject<MachineFault>({
  ...PROBLEM_FIELDS,
  kind: v.picklist(["report", "healing", "backup", "space", "port"]),
  code: v.optional(ERROR_CODE),
});

const LEVEL_FIELDS = { peer: v.picklist(PROTECTION_LEVELS), client: v.picklist(PROTECTION_LEVELS) };
const PROTECTION = defineObject<Protection>({
  ...LEVEL_FIELDS,
  remote: v.optional(v.object(LEVEL_FIELDS)),
  allowsLess: v.optional(v.boolean()),
});

export const MACHINE_STATUS = defineObject<MachineStatus>({
  ...CONTACT_FIELDS,
  ...RECOVERY_FIELDS,
  instance: ID,
  run: NAME,
  exitsToRestart: v.boolean(),
  rejoins: v.optional(v.boolean()),
  settings: v.pipe(v.record(definePattern(/^--[\w.-]{1,99}$/), PROSE), v.maxEntries(SETTINGS_MAX)),
  activity: ACTIVITY,
  failure: v.optional(MEMBER_FAILURE),
  crashes: v.optional(v.object({ count: COUNT, areFrequent: v.boolean() })),
  warnings: v.optional(
    defineList(defineObject<StartWarning>({ ...PROBLEM_FIELDS, ignoresRevoked: v.optional(v.boolean()) })),
  ),
  protection: v.optional(PROTECTION),
  data: v.optional(DATA_STATUS),
  aside: defineList(DATA_STATUS),
  member: v.optional(MEMBER_STATUS),
  isUnpromoted: v.optional(v.boolean()),
  isDefragmenting: v.optional(v.boolean()),
  faults: defineList(MACHINE_FAULT),
  contacts: defineList(CONTACT),
  size: v.optional(SIZE),
  driving: v.optional(v.object({ id: ATTEMPT_ID, step: v.picklist(ATTEMPT_STEPS) })),
  backups: v.optional(BACKUP_LISTING),
  obstacle: v.optional(defineObject<Problem>(PROBLEM_FIELDS)),
  quotaBytes: v.optional(COUNT),
  alarms: v.optional(defineList(v.object({ member: ID, type: NAME }))),
  carriesOver: v.optional(v.boolean()),
  takesBackups: v.boolean(),
  declinesBackups: v.optional(v.boolean()),
  heldBackups: v.optional(defineList(BACKUP_NAME)),
  backup: v.optional(BACKUP_STATUS),
  pieces: v.optional(PIECE_STATUS),
  managesSpace: v.optional(v.boolean()),
  secrets: v.optional(defineList(v.object({ id: NAME, succeeds: v.optional(NAME), hasBackup: v.boolean() }))),
  version: NAME,
  programVersion: v.optional(
    v.object({ own: NAME, newest: v.optional(NAME), isNode: v.optional(v.boolean()) }),
  ),
  freeBytes: COUNT,
  freeWalBytes: v.optional(COUNT),
  time: TIME,
});

const BACKUP_ORIGIN = defineObject<BackupOrigin>({
  location: v.optional(NAME),
  keys: v.optional(v.object({ token: definePattern(/^[0-9a-f]{48}$/), name: KEY, content: KEY })),
});

const TARGET_TIME = v.union([TIME, v.literal("latest")]);

const PIECE_QUERY = defineObject<PieceQuery>({
  target: v.optional(defineObject<RestoreTarget>({ time: TARGET_TIME, revision: v.optional(COUNT) })),
  backup: v.optional(BACKUP_NAME),
  readsPieces: v.optional(v.boolean()),
});

export const INSPECTION_QUERY = defineObject<InspectionQuery>({
  origin: v.optional(BACKUP_ORIGIN),
  reusesListing: v.boolean(),
  pieces: v.optional(PIECE_QUERY),
});

const REPORT_HINT = defineObject<ReportHint>({
  ...CLUSTER_FIELDS,
  generation: CAPPED_GENERATION,
  size: SIZE,
  replaces: v.optional(IDS),
});

const RECOVERY_REQUEST = defineObject<RecoveryRequest>({
  gone: defineList(NAME),
  from: v.optional(NAME),
  time: v.optional(TARGET_TIME),
  revision: v.optional(COUNT),
  origin: v.optional(BACKUP_ORIGIN),
  skipsBackup: v.optional(v.boolean()),
  usersFromBackup: v.optional(v.boolean()),
  leasesFromBackup: v.optional(v.boolean()),
  size: v.optional(SIZE),
  report: v.optional(REPORT_HINT),
});

const APPLIED_PIECES = defineObject<AppliedPieces>({ revision: COUNT, bytes: COUNT });

export const RECOVERY_ORDER = defineObject<RecoveryOrder>({
  id: ATTEMPT_ID,
  generation: GENERATION,
  request: RECOVERY_REQUEST,
  source: defineObject<SourceId>({
    instance: ID,
    folder: v.optional(ASIDE_FOLDER),
    backup: v.optional(BACKUP_NAME),
  }),
  backupTime: v.optional(TIME),
  reach: v.optional(APPLIED_PIECES),
  carryover: v.optional(
    defineObject<Carryover>({
      users: v.picklist(["present", "fallback", "backup"]),
      checksLeases: v.boolean(),
    }),
  ),
  isLossless: v.boolean(),
  replaces: IDS,
  machines: defineList(defineObject<RecoveryOrder["machines"][number]>({ ...CONTACT_FIELDS, instance: ID })),
});

const BACKUP_STATE_FIELDS = {
  name: BACKUP_NAME,
  origin: v.optional(BACKUP_ORIGIN),
  reach: v.optional(APPLIED_PIECES),
};
const BACKUP_STATE = defineObject<BackupState>(BACKUP_STATE_FIELDS);

const MEMBER_IDS = v.object({ clusterId: ID, memberId: ID });

export const PREVIEW_ORDER = defineObject<PreviewOrder>({
  ...BACKUP_STATE_FIELDS,
  present: v.optional(v.object({ member: v.optional(MEMBER_IDS) })),
});

export const PREFIX_ID = v.object({ id: ATTEMPT_ID });
export const PREFIX_ORDER = defineObject<PrefixOrder>({
  id: ATTEMPT_ID,
  step: v.variant("type", [
    v.object({ type: v.literal("fetch"), backup: BACKUP_STATE, prefix: v.pipe(v.string(), v.nonEmpty()) }),
    v.object({ type: v.literal("compare"), member: MEMBER_IDS }),
    v.object({ type: v.literal("write"), member: MEMBER_IDS, overwrites: v.boolean() }),
  ]),
});

const KEY_COUNT_FIELDS = { count: COUNT, examples: defineList(NAME, EXAMPLES_MAX) };

export const LEASE_SUMMARY = defineObject<LeaseSummary>({
  leasedKeys: v.object(KEY_COUNT_FIELDS),
  guessedLeases: COUNT,
  differences: v.optional(
    defineObject<Differences>({
      releasedKeys: v.object(KEY_COUNT_FIELDS),
      changedUsers: v.object(KEY_COUNT_FIELDS),
      usersEnabled: v.object({ now: v.boolean(), inBackup: v.boolean() }),
    }),
  ),
});

export const KEY_SUMMARY: Schema<KeySummary> = v.object(
  v.entriesFromList(KEY_STATES, defineObject<KeyGroup>({ ...KEY_COUNT_FIELDS, bytes: COUNT })),
);

/** The body of every response that is not a success. */
export const ERROR_BODY = v.object({ ...PROBLEM_FIELDS, code: ERROR_CODE });
