/** Collects every cluster that any machine, backup or report knows of, because a recovery must replace them all. Pure. */

import { listVoters } from "#discovery-api/signed/members.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { comparePositions, EMPTY_LOG } from "#etcd-api/peers/log-position.ts";
import { isMajority } from "#lib/quorum.ts";
import { toContact } from "../contact.ts";
import { findReplaced, GENERATION_REVISIONS, type Lineage, type ReplacedCluster } from "../lineage.ts";
import type { DataStatus, ListedBackup } from "../machine-status.ts";
import {
  type AnsweringMachine,
  findSilentMembers,
  hasDisk,
  type MachineSurvey,
  type SilentMember,
} from "../machine-survey.ts";
import type { OpenAttempt } from "./attempt.ts";
import type { ReportHint } from "./recovery-request.ts";
import { isComplete, type RecoverySource } from "./recovery-source.ts";

/** A lineage keeps at most this many contacts for each replaced cluster. The earliest are dropped first. */
const CONTACTS_MAX = 32;

export interface KnownCluster extends ReplacedCluster {
  /**
   * `live`: it may have served since the last recovery.
   * `replaced`: an earlier recovery has replaced it.
   * `unborn`: the attempt that would create it has not committed, according to the chosen machine itself.
   */
  readonly state: "live" | "replaced" | "unborn";
  /** The newest comes first. */
  readonly sources: readonly RecoverySource[];
  /** The members of a live cluster that did not answer. */
  readonly silent: readonly SilentMember[];
  /** The silent voters that could keep the cluster going, or recover it elsewhere. */
  readonly decisive: readonly SilentMember[];
}

/** The facts about one cluster, apart from its sources. */
interface ClusterEvidence {
  readonly disks: readonly DataStatus[];
  readonly backups: readonly ListedBackup[];
  /** The records of the recovery that made it. */
  readonly lineages: readonly Lineage[];
  readonly attempts: readonly OpenAttempt[];
  /** The records of the recovery that replaced it. */
  readonly ends: readonly ReplacedCluster[];
  readonly report: ReportHint | undefined;
}

/**
 * Lists every cluster that a recovery must replace. The caller must first remove the backups of a foreign cluster from
 * the survey and the sources.
 */
export function listKnownClusters(
  survey: MachineSurvey,
  sources: readonly RecoverySource[],
  report: ReportHint | undefined,
): readonly KnownCluster[] {
  const { machines } = survey;
  // Ignore data that was moved aside, because it may belong to an unrelated cluster.
  const present = new Set(
    [
      ...machines.flatMap(({ data, lineage }) => [data, lineage]),
      ...listOpenAttempts(machines),
      ...listBackups(machines),
      report,
    ].flatMap((each) => each?.clusterId ?? []),
  );
  const inherited = machines
    .flatMap(({ lineage }) => lineage?.replaces ?? [])
    .map(({ clusterId }) => clusterId);
  return [...new Set([...present, ...inherited, ...(report?.replaces ?? [])])].map((clusterId) => {
    const own = sources.filter((source) => source.clusterId === clusterId);
    const sorted = own.toSorted((a, b) => comparePositions(b.lastEntry, a.lastEntry));
    const isReplaced = inherited.includes(clusterId) || !present.has(clusterId);
    return describeCluster(survey, clusterId, sorted, isReplaced, report);
  });
}

/** The attempts that keep a machine frozen, and that no machine knows to have aborted. */
export function listOpenAttempts(machines: readonly AnsweringMachine[]): readonly OpenAttempt[] {
  const aborted = new Set(machines.flatMap((machine) => machine.aborted).map(({ id }) => id));
  return machines.flatMap(({ attempts }) => attempts).filter(({ id }) => !aborted.has(id));
}

/** Lists all backups, including damaged ones, because their names still prove that a cluster has served. */
function listBackups(machines: readonly AnsweringMachine[]): readonly ListedBackup[] {
  return machines.flatMap(({ backups }) => backups?.found ?? []);
}

function describeCluster(
  survey: MachineSurvey,
  clusterId: string,
  sources: readonly RecoverySource[],
  isReplaced: boolean,
  report: ReportHint | undefined,
): KnownCluster {
  const { machines } = survey;
  const evidence = collectEvidence(machines, clusterId, report);
  const { attempts, ends } = evidence;
  const newest = sources.find(({ data }) => data !== undefined);
  const isFinal = newest !== undefined && isComplete(newest, sources);
  const stored = listMemberLists(newest?.data, isFinal, evidence);
  const lists = stored.length > 0 ? stored : attempts.map((attempt) => [toFirstMember(attempt)]);

  const isUnborn = stored.length === 0 && sources.length === 0 && attempts.some(({ isOwn }) => isOwn);
  const ownState = isUnborn ? "unborn" : "live";
  const state = isReplaced ? "replaced" : ownState;
  const checked = state === "live" ? lists.map((members) => checkList(survey, clusterId, members)) : [];
  const silent = checked.flatMap((each) => each.silent);
  const decisive = checked.flatMap((each) => each.decisive);

  const holders = machines.filter(({ data }) => data?.clusterId === clusterId);
  const contacts = [...ends.flatMap((end) => end.contacts), ...lists.flat(), ...holders].map(toContact);
  return {
    clusterId,
    state,
    sources,
    ...findNewestState(sources, evidence),
    isFinal: isFinal || ends.some((end) => end.isFinal),
    contacts: uniqueBy(contacts, (contact) => JSON.stringify(contact)).slice(-CONTACTS_MAX),
    silent: uniqueBy(silent, identifyMember),
    decisive: uniqueBy(decisive, identifyMember),
  };
}

function collectEvidence(
  machines: readonly AnsweringMachine[],
  clusterId: string,
  report: ReportHint | undefined,
): ClusterEvidence {
  return {
    disks: machines.flatMap(({ data }) => (data?.clusterId === clusterId ? [data] : [])),
    backups: listBackups(machines).filter((backup) => backup.clusterId === clusterId),
    lineages: machines.flatMap(({ lineage }) => (lineage?.clusterId === clusterId ? [lineage] : [])),
    attempts: listOpenAttempts(machines).filter((attempt) => attempt.clusterId === clusterId),
    ends: machines.flatMap(({ lineage }) => findReplaced(lineage, clusterId) ?? []),
    report: report?.clusterId === clusterId ? report : undefined,
  };
}

/**
 * Returns the member lists whose voters must be accounted for. Without a majority's logs, nobody knows which list is
 * the latest, so this includes every list that may be newer.
 */
function listMemberLists(
  newest: DataStatus | undefined,
  isFinal: boolean,
  { disks, lineages, report }: ClusterEvidence,
): readonly (readonly ReportedMember[])[] {
  const damaged = disks.filter(({ state }) => state === "damaged");
  const records = isFinal ? [newest] : [newest, ...damaged, ...lineages, report];
  return records.map((each) => each?.members ?? []).filter((members) => members.length > 0);
}

function findNewestState(
  sources: readonly RecoverySource[],
  { disks, backups, lineages, attempts, ends }: ClusterEvidence,
): Pick<KnownCluster, "generation" | "lastEntry" | "revision"> {
  // Prefer the generation that a recovery has recorded to one that a member has only read in a report.
  const recorded = [...ends, ...lineages, ...attempts];
  const records = recorded.length > 0 ? recorded : [...disks, ...backups, ...sources];
  const states = [...ends, ...sources];
  const positions = states.map(({ lastEntry }) => lastEntry).toSorted(comparePositions);
  const firstRevisions = attempts.map(({ generation }) => generation * GENERATION_REVISIONS);
  return {
    generation: Math.max(1, ...records.map(({ generation }) => generation)),
    lastEntry: positions.at(-1) ?? EMPTY_LOG,
    revision: Math.max(0, ...states.map(({ revision }) => revision), ...firstRevisions),
  };
}

/**
 * Finds the silent members of one list, and the voters among them that the operator must declare gone. Silent voters
 * are harmless only if a majority records the attempt. Exactly half is not enough, because another operator could
 * recover the other half. A machine that has lost its disk does not count, because it has also forgotten earlier
 * attempts.
 */
function checkList(
  survey: MachineSurvey,
  clusterId: string,
  members: readonly ReportedMember[],
): Pick<KnownCluster, "silent" | "decisive"> {
  const silent = findSilentMembers(survey, { clusterId, members });
  const voters = listVoters(members);
  const silentVoters = listVoters(silent);
  const recording = voters.filter(
    ({ id }) => hasDisk(survey.machines, id) && !silent.some((each) => each.id === id),
  );
  // Half is enough if the silent voters have never started, because a recovery on their side would have to declare this
  // half gone.
  const mayTie = silentVoters.every(({ name }) => name === "");
  const isSafe = mayTie
    ? !isMajority(voters.length - recording.length, voters.length)
    : isMajority(recording.length, voters.length);
  return { silent, decisive: isSafe ? [] : silentVoters };
}

/**
 * Returns an attempt's chosen machine as the only member of its cluster. If the attempt has committed, that machine is
 * a majority by itself.
 */
function toFirstMember({ chosen }: OpenAttempt): ReportedMember {
  return { ...chosen, id: "0", clientUrls: [], isLearner: false };
}

export function identifyMember({ label, peerUrls }: SilentMember): string {
  return [label, ...peerUrls].join(" ");
}

export function uniqueBy<T>(all: readonly T[], identify: (each: T) => string): readonly T[] {
  return [...new Map(all.map((each) => [identify(each), each])).values()];
}
