/** One value of each message at the agent's port, with every optional field. */

import { INSPECTION_QUERY, type InspectionQuery, RESTART_ORDER } from "#agent/rules/agent-api.ts";
import {
  AGENT_STATE,
  type AgentState,
  GREETING as GREETING_SCHEMA,
  type Greeting,
} from "#agent/rules/agent-state.ts";
import type { Lineage } from "#agent/rules/lineage.ts";
import { type DataStatus, MACHINE_STATUS, type MachineStatus } from "#agent/rules/machine-status.ts";
import { ATTEMPT as ATTEMPT_SCHEMA, type Attempt } from "#agent/rules/recovery/attempt.ts";
import { RECOVERY_ORDER, type RecoveryOrder } from "#agent/rules/recovery/recovery-request.ts";
import type { Schema } from "#lib/schema.ts";

const id = "a".repeat(32);
const instance = "0123456789abcdef";
const folder = "aside-20260131T080000Z-x1Y2z3";
const backup = "cluster-0123456789ab-20260131T080000.000Z-g1-r5-c1-00ff.backup";
const contact = { name: "infra1", peerUrls: ["https://[::1]:2380", "unix://infra1:2380"], agentPort: 2384 };
const cluster = { clusterId: "c1", members: [{ ...contact, id: "a1", clientUrls: [], isLearner: false }] };
const position = { lastEntry: { term: 2, index: 9 }, revision: 5 };
const problem = { problem: "the disk is full", advice: "free some space" };
const origin = {
  location: "s3://bucket/prod",
  keys: { token: "1".repeat(48), name: "2".repeat(64), content: "3".repeat(64) },
};
const lineage: Lineage = {
  ...cluster,
  generation: 2,
  size: 3,
  replaces: [{ ...position, clusterId: "c0", generation: 1, contacts: [contact], isFinal: true }],
  leftIds: ["a4"],
};
const data: DataStatus = {
  ...cluster,
  memberId: "a1",
  contents: { ...position, bytes: 20_480, writtenAt: 1.5, leftIds: [] },
  path: "/var/lib/etcd",
  state: "intact",
  generation: 2,
  hasLostWrites: false,
};

export const ATTEMPT: Attempt = {
  id,
  generation: 3,
  clusterId: "c2",
  chosen: contact,
  replaces: ["c1"],
  command: "recover",
};
const recovery = {
  lineage,
  attemptedGeneration: 3,
  attempts: [{ ...ATTEMPT, isOwn: true }],
  aborted: [{ id, ...problem }],
};

export const QUERY: InspectionQuery = { origin, reusesListing: false };
export const GREETING: Greeting = { from: contact, serving: cluster, lineage, abortedIds: [id] };
export const STATE: AgentState = {
  ...recovery,
  token: "1".repeat(48),
  previousToken: "2".repeat(48),
  member: { ...cluster, memberId: "a1", generation: 1, removal: "left" },
  mayFence: true,
  founding: "install",
};
export const ORDER: RecoveryOrder = {
  id,
  generation: 3,
  request: {
    gone: ["infra2"],
    from: "infra1",
    time: "latest",
    revision: 7,
    origin,
    skipsBackup: true,
    usersFromBackup: true,
    leasesFromBackup: true,
    size: 3,
    report: { ...cluster, generation: 1, size: 3, replaces: ["c0"] },
  },
  source: { instance, folder, backup },
  reach: { revision: 7, bytes: 100 },
  carryover: { users: "present", checksLeases: true },
  isLossless: true,
  replaces: ["c1"],
  machines: [{ ...contact, instance }],
};
export const STATUS: MachineStatus = {
  ...contact,
  ...recovery,
  instance,
  run: `${instance}.1`,
  exitsToRestart: true,
  settings: { "--quota-backend-bytes": "8589934592" },
  activity: { type: "waiting", reason: "für später …" },
  warnings: [{ ...problem, ignoresRevoked: true }],
  data,
  aside: [{ ...data, folder, state: "damaged", damage: "no log", hasLostWrites: true }],
  member: {
    role: "leader",
    fault: problem,
    cluster,
    version: "3.5.21",
    dbBytes: 20_480,
    dbInUseBytes: 16_384,
    quotaBytes: 2 ** 31,
    isDefragmenting: true,
    compactRevision: 3,
    revision: 5,
    authRevision: 3,
    hasUsers: false,
    appliedIndex: 9,
    traffic: { receivedBytes: { a2: 100, 0: 1 }, sendFailures: {} },
    certificate: { file: "peer.pem", from: 0, until: 5 },
  },
  isDefragmenting: true,
  faults: [{ ...problem, kind: "backup", code: "disk_full" }],
  contacts: [contact],
  size: 3,
  driving: { id, step: "build" },
  backups: {
    found: [
      {
        ...position,
        name: backup,
        time: 1,
        clusterId: "c1",
        generation: 1,
        bytes: 9,
        reach: { ...position, time: 2, bytes: 1, isAtTarget: true, problem: "a gap" },
      },
    ],
    damaged: [backup],
    problem: "slow",
  },
  takesBackups: true,
  backup: { lastAt: 1000, dueAt: 2000, intervalMs: 1000 },
  pieces: { intervalMs: 10_000, lagMs: 5, backup, problem: "denied" },
  managesSpace: true,
  secrets: [{ id: "e3", succeeds: "01d", hasBackup: true }],
  version: "0.4.0",
  freeBytes: 1e9,
  time: 7,
};

export const SAMPLES: readonly { name: string; schema: Schema<unknown>; value: object }[] = [
  { name: "status", schema: MACHINE_STATUS, value: STATUS },
  { name: "state", schema: AGENT_STATE, value: STATE },
  { name: "greeting", schema: GREETING_SCHEMA, value: GREETING },
  { name: "attempt", schema: ATTEMPT_SCHEMA, value: ATTEMPT },
  { name: "order", schema: RECOVERY_ORDER, value: ORDER },
  { name: "restart", schema: RESTART_ORDER, value: { run: `${instance}.1`, force: false } },
  { name: "query", schema: INSPECTION_QUERY, value: QUERY },
];
