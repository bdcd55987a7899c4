/**
 * Predicts whether the other machines could join the cluster that a recovery is about to start. It runs the checks of a
 * real join, with the chosen machine as the cluster's only voter. Pure.
 */

import { checkProtection, findWeakness } from "#discovery-api/signed/check-protection.ts";
import { SIDES } from "#discovery-api/signed/protection.ts";
import {
  checkStoredVersion,
  checkVersion,
  type DataFormat,
  type ProgramVersion,
  parseMinor,
} from "#etcd-core/cluster/check-version.ts";
import { isExpectedError, type Problem, toProblem } from "#lib/errors.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { checkRevoked } from "../health/compare-settings.ts";
import { isReplaced } from "../lineage.ts";
import type { AnsweringMachine, MachineSurvey } from "../machine-survey.ts";
import { checkQuota } from "../space.ts";
import type { KnownCluster } from "./known-clusters.ts";
import { findShortage, type RecoverySource } from "./recovery-source.ts";

export interface PlannedJoin {
  readonly name: string;
  /** Why the machine could not join. */
  readonly obstacle: Problem | undefined;
  /**
   * Whether the obstacle can only be repaired after the recovery, because the version that the machine needs cannot run
   * on its present data. Installed earlier, it would stop the member, and the agent there would advise going back.
   */
  readonly isDeferred: boolean;
}

interface KnownData {
  readonly clusters: readonly KnownCluster[];
  readonly sources: readonly RecoverySource[];
}

/**
 * Returns the problem if the chosen machine has less protection than the others. As the first member it would set the
 * standard for all later ones, and without data it has never passed the checks of a join. With data it only counts if
 * it would keep a machine out, because the advice must not be to weaken that machine.
 */
export function findWeakStart(
  first: AnsweringMachine,
  machines: readonly AnsweringMachine[],
): Problem | undefined {
  const { name, protection, data } = first;
  const unrevoked = data === undefined ? catchProblem(() => checkRevoked(first, machines)) : undefined;
  if (unrevoked !== undefined) return unrevoked;
  if (protection === undefined || protection.allowsLess) return undefined;
  const others = machines.filter((other) => data === undefined || findProtectionProblem(other, first));
  const [weakness] = SIDES.flatMap((side) => findWeakness(name, protection, others, side) ?? []);
  return weakness && { ...weakness, advice: `${weakness.advice}, or set --allow-less-protection` };
}

/** Checks every other machine, except those that have left the cluster and so stay out. */
export function checkJoins(
  source: RecoverySource,
  known: KnownData,
  machines: readonly AnsweringMachine[],
): readonly PlannedJoin[] {
  const leftIds = listLeftIds(known, { machines });
  return machines
    .filter(({ instance }) => instance !== source.machine.instance)
    .filter(({ data }) => data?.state !== "left" && !leftIds.includes(data?.memberId ?? ""))
    .map((machine) => planJoin(machine, source, machines));
}

function planJoin(
  machine: AnsweringMachine,
  source: RecoverySource,
  machines: readonly AnsweringMachine[],
): PlannedJoin {
  const { name } = machine;
  const version = findVersionProblem(machine, source.machine);
  const needed = { own: getProgramVersion(source.machine)?.own ?? "" };
  const mustWait =
    version !== undefined &&
    findDataMismatch(machine, needed, predictFormat(machine, machines)) !== undefined;
  const obstacle = findObstacle(machine, source, mustWait ? undefined : version);
  return { name, obstacle: obstacle ?? version, isDeferred: mustWait && obstacle === undefined };
}

/** Returns why the agent would not start this program, by default the installed one, on the machine's present data. */
export function findDataMismatch(
  machine: AnsweringMachine,
  program = getProgramVersion(machine),
  format = machine.data?.format,
): Problem | undefined {
  const { data, lineage } = machine;
  if (data?.state !== "intact" || isReplaced(lineage, data.clusterId)) return undefined;
  return catchProblem(() => checkStoredVersion(program, format));
}

/**
 * Predicts the format that the next start will find. A running member's files were last read before its start, if they
 * existed then, and the cluster version has since risen to that of the oldest member.
 */
function predictFormat(
  { data, member }: AnsweringMachine,
  machines: readonly AnsweringMachine[],
): DataFormat | undefined {
  if (parseMinor(member?.version ?? "") === undefined) return data?.format;
  const running = machines
    .filter((other) => other.data?.clusterId === data?.clusterId)
    .flatMap((other) => parseMinor(other.member?.version ?? "") ?? []);
  const minor = Math.max(Math.min(...running), parseMinor(data?.format?.clusterVersion ?? "") ?? 0);
  return { clusterVersion: `3.${minor}.0`, hasV2Entries: minor <= 5, hasStaleLearners: false };
}

function findObstacle(
  machine: AnsweringMachine,
  { machine: first, bytes }: RecoverySource,
  versionProblem: Problem | undefined,
): Problem | undefined {
  const shortage = findShortage(machine, bytes, 1);
  if (shortage !== undefined)
    return {
      problem: `it needs ${formatHumanBytes(shortage.requiredBytes)} of free space, but has ${formatHumanBytes(shortage.freeBytes)}`,
      advice: `free that space on the disk of its ${shortage.folder}`,
    };
  const { obstacle, quotaBytes = Number.POSITIVE_INFINITY } = machine;
  const voter = { role: "leader", dbBytes: bytes, quotaBytes: first.quotaBytes } as const;
  return (
    obstacle ??
    versionProblem ??
    findProtectionProblem(machine, first) ??
    catchProblem(() => checkRevoked(machine, [first])) ??
    catchProblem(() => checkQuota(quotaBytes, [voter]))
  );
}

function findProtectionProblem(
  { protection }: AnsweringMachine,
  first: AnsweringMachine,
): Problem | undefined {
  if (protection === undefined || first.protection === undefined) return undefined;
  return catchProblem(() => checkProtection(protection, [first]));
}

/** Returns why the machine's program could not join a cluster that `first` has started. An unknown version passes. */
export function findVersionProblem(machine: AnsweringMachine, first: AnsweringMachine): Problem | undefined {
  const { own = "", newest = "" } = getProgramVersion(first) ?? {};
  if (parseMinor(own) === undefined) return undefined;
  // etcd follows a newer cluster only as far as 3.5.
  const isNode = (parseMinor(newest) ?? 0) > 5;
  const voters = [{ server: own, cluster: own, isNode }];
  return catchProblem(() => checkVersion(getProgramVersion(machine), { voters, isDowngrading: false }));
}

/** A wrapper script may hide the version from the agent, but a running member reveals it. */
function getProgramVersion({ programVersion, member }: AnsweringMachine): ProgramVersion | undefined {
  return programVersion ?? (member?.version === undefined ? undefined : { own: member.version });
}

function catchProblem(check: () => void): Problem | undefined {
  try {
    check();
    return undefined;
  } catch (error) {
    if (!isExpectedError(error)) throw error;
    return toProblem(error);
  }
}

/** Lists the members that have left on purpose. Their own machines may not know that yet. */
export function listLeftIds(
  { clusters, sources }: KnownData,
  { machines }: Pick<MachineSurvey, "machines">,
  more: readonly string[] = [],
): readonly string[] {
  const recorded = [
    ...machines.flatMap(({ lineage }) => lineage?.leftIds ?? []),
    ...sources.flatMap(({ data }) => data?.contents?.leftIds ?? []),
    ...more,
  ];
  // Skip the IDs that are still members: `quorate leave` records a member before it removes it, and may have been
  // interrupted in between.
  const members = clusters.flatMap((cluster) => cluster.sources[0]?.data?.members ?? []);
  return [...new Set(recorded)].filter((id) => !members.some((member) => member.id === id));
}
