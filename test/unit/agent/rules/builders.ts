/**
 * Builds the machines' answers. Machine N is named mN and lives at 10.0.0.N. Its member is aN in the first cluster, c1,
 * and bN in c2, which machine 1 has recovered from it.
 */
import type { AgentState } from "#agent/rules/agent-state.ts";
import type { Contact } from "#agent/rules/contact.ts";
import type { Lineage, ReplacedCluster } from "#agent/rules/lineage.ts";
import type { DataContents, DataStatus, ListedBackup } from "#agent/rules/machine-status.ts";
import type {
  AnsweringMachine,
  ConnectionFailure,
  MachineSurvey,
  PeerProbeResult,
} from "#agent/rules/machine-survey.ts";
import type { OpenAttempt } from "#agent/rules/recovery/attempt.ts";
import type { ReportHint } from "#agent/rules/recovery/recovery-request.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";

export const NOW = Date.parse("2026-01-31T12:00:00Z");
export const HOUR_MS = 3_600_000;
export const REFUSED: ConnectionFailure = { type: "refused", text: "connection refused" };
export const EXPIRED: ConnectionFailure = { type: "certificate", text: "its certificate has expired" };
export const RUNS: PeerProbeResult = { type: "member", clusterId: "c1" };
export const DAMAGED = { state: "damaged", damage: "bad checksum", contents: undefined } as const;

export function makeContact(n: number): Contact {
  return { name: `m${n}`, peerUrls: [`http://10.0.0.${n}:2380`] };
}

export function makeMember(n: number, more: Partial<ReportedMember> = {}): ReportedMember {
  return { ...makeContact(n), id: `a${n}`, clientUrls: [], isLearner: false, ...more };
}

/** Builds the voters 1 to `count`. */
export function makeMembers(count: number, prefix = "a"): ReportedMember[] {
  return Array.from({ length: count }, (_, at) => makeMember(at + 1, { id: `${prefix}${at + 1}` }));
}

type DataOptions = Partial<
  DataStatus & Pick<DataContents, "revision" | "leftIds" | "writtenAt"> & DataContents["lastEntry"]
>;

/**
 * Builds the data of machine `n`. By default, it belongs to one of three voters of c1, and its log ends at term 2 and
 * index 100.
 */
export function makeData(n: number, options: DataOptions = {}): DataStatus {
  const {
    term = 2,
    index = 100,
    revision = index,
    leftIds = [],
    writtenAt = NOW - 30_000,
    ...more
  } = options;
  return {
    clusterId: "c1",
    memberId: `a${n}`,
    members: makeMembers(3),
    path: "/data",
    state: "intact",
    generation: 1,
    hasLostWrites: false,
    contents: { lastEntry: { term, index }, revision, leftIds, writtenAt, bytes: 1_000_000 },
    ...more,
  };
}

/** A machine without data. */
export function makeMachine(n: number, more: Partial<AnsweringMachine> = {}): AnsweringMachine {
  return {
    ...makeContact(n),
    address: `10.0.0.${n}:2384`,
    instance: `i${n}`,
    run: `i${n}.0`,
    exitsToRestart: false,
    settings: {},
    activity: { type: "starting" },
    aside: [],
    faults: [],
    contacts: [],
    attempts: [],
    aborted: [],
    attemptedGeneration: 0,
    size: 3,
    takesBackups: false,
    version: "0.4.0",
    freeBytes: 1e9,
    time: NOW,
    clockAheadMs: 0,
    ...more,
  };
}

/** A machine with data of c1, whose member does not run. */
export function makeSurvivor(
  n: number,
  data: DataOptions = {},
  more: Partial<AnsweringMachine> = {},
): AnsweringMachine {
  return makeMachine(n, { data: makeData(n, data), ...more });
}

/** A machine with data of c2, whose member does not run. By default, machine 1 is the only voter. */
export function makeRecovered(
  n: number,
  data: DataOptions = {},
  more: Partial<AnsweringMachine> = {},
): AnsweringMachine {
  const own = {
    clusterId: "c2",
    memberId: `b${n}`,
    members: makeMembers(1, "b"),
    generation: 2,
    index: 5,
    revision: 2e12,
  };
  return makeSurvivor(n, { ...own, ...data }, { lineage: makeLineage(), ...more });
}

/** Gives the machine's member a quorum, so that its files cannot be read. */
export function serve(machine: AnsweringMachine, role: "leader" | "follower" = "leader"): AnsweringMachine {
  return { ...machine, data: machine.data && { ...machine.data, contents: undefined }, member: { role } };
}

/** Builds a backup. By default, it was taken of c1 at 11:00. */
export function makeBackup(index: number, more: Partial<ListedBackup> = {}): ListedBackup {
  return {
    name: `backup-${index}`,
    time: NOW - HOUR_MS,
    clusterId: "c1",
    generation: 1,
    revision: index,
    lastEntry: { term: 2, index },
    bytes: 1_000_000,
    ...more,
  };
}

export function listBackups(...found: ListedBackup[]): Partial<AnsweringMachine> {
  return { backups: { found, damaged: [] }, takesBackups: true };
}

/** Machine 1's attempt to replace c1 with c2, as another machine has recorded it. */
export function makeAttempt(more: Partial<OpenAttempt> = {}): OpenAttempt {
  return {
    id: "5",
    generation: 2,
    clusterId: "c2",
    chosen: makeContact(1),
    replaces: ["c1"],
    command: "recover",
    isOwn: false,
    ...more,
  };
}

export function makeReplaced(more: Partial<ReplacedCluster> = {}): ReplacedCluster {
  return {
    clusterId: "c1",
    generation: 1,
    contacts: [],
    lastEntry: { term: 2, index: 100 },
    revision: 100,
    isFinal: false,
    ...more,
  };
}

export function makeLineage(more: Partial<Lineage> = {}): Lineage {
  return {
    clusterId: "c2",
    members: makeMembers(1, "b"),
    generation: 2,
    size: 3,
    replaces: [makeReplaced()],
    leftIds: [],
    ...more,
  };
}

export function makeReport(more: Partial<ReportHint> = {}): ReportHint {
  return { clusterId: "c1", members: makeMembers(3), generation: 1, size: 3, ...more };
}

export function makeState(more: Partial<AgentState> = {}): AgentState {
  return { attemptedGeneration: 0, attempts: [], aborted: [], ...more };
}

/** The behaviour of silent machines' ports, by the machine's number. */
export type Silence = Readonly<Record<number, { agent?: ConnectionFailure; peer?: PeerProbeResult }>>;

/** The other machines from 1 to 5 refuse connections, unless `silence` says otherwise. */
export function makeSurvey(machines: readonly AnsweringMachine[], silence: Silence = {}): MachineSurvey {
  const all = [1, 2, 3, 4, 5];
  const silent = all.filter((n) => !machines.some(({ address }) => address === `10.0.0.${n}:2384`));
  return {
    machines,
    failures: new Map(silent.map((n) => [`10.0.0.${n}:2384`, silence[n]?.agent ?? REFUSED])),
    peers: new Map(all.map((n) => [`http://10.0.0.${n}:2380`, silence[n]?.peer ?? REFUSED])),
  };
}
