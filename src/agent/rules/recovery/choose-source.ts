/** Chooses the data from which the new cluster starts. Pure. */

import { comparePositions, EMPTY_LOG } from "#etcd-api/peers/log-position.ts";
import type { Problem } from "#lib/errors.ts";
import { findOriginal, MAY_BE_COPY } from "../backups/find-original.ts";
import {
  explainMissedRevision,
  explainTooEarly,
  findBackup,
  isNamed,
  toExactTarget,
} from "../backups/restore-target.ts";
import { listAgentAddresses } from "../contact.ts";
import { hasLostWrites, isReplaced } from "../lineage.ts";
import { hasLeader, isKeepingUp } from "../machine-status.ts";
import type { AnsweringMachine } from "../machine-survey.ts";
import { findVersionProblem } from "./check-joins.ts";
import type { KnownCluster } from "./known-clusters.ts";
import {
  formatCommand,
  type RecoveryRequest,
  type RestoreTarget,
  type SourceId,
} from "./recovery-request.ts";
import {
  hasDiskSpace,
  hasNewerLog,
  isComplete,
  isInactive,
  isSameSource,
  type RecoverySource,
} from "./recovery-source.ts";

export type SourceChoice =
  | { readonly type: "source"; readonly source: RecoverySource }
  /** `commands` are the operator's alternatives. */
  | ({ readonly type: "no-source" | "conflict"; readonly commands: readonly RecoveryCommand[] } & Problem);

export type RecoveryCommand = Pick<RecoveryRequest, "from" | "time" | "revision">;

const LATEST: RestoreTarget = { time: "latest" };

export interface SourceOptions {
  readonly machines: readonly AnsweringMachine[];
  readonly clusters: readonly KnownCluster[];
  readonly sources: readonly RecoverySource[];
  /** The source that the operator has accepted. It wins every tie. */
  readonly accepted: SourceId | undefined;
  /** The cluster that the token follows. */
  readonly reportedId?: string | undefined;
}

export function chooseSource(
  { from, time, revision }: RecoveryCommand,
  options: SourceOptions,
): SourceChoice {
  const { machines, accepted } = options;
  const sources = options.sources.filter(isUsable);
  if (time === undefined && from === undefined) return chooseNewest(options);
  const kept = sources.find((source) => isSameSource(source, accepted));
  if (kept !== undefined) return { type: "source", source: kept };
  if (time !== undefined) return chooseBackup({ time, revision }, sources, options);

  const stored = sources.filter(({ data }) => data !== undefined);
  const named = stored.find((source) => nameSource(source, machines) === from);
  if (named !== undefined) return { type: "source", source: named };
  const names = stored.map((source) => nameSource(source, machines));
  return {
    type: "no-source",
    problem: `--from ${from} is not the intact data of a machine that has answered`,
    advice: names.length === 0 ? "leave out --from to use a backup" : `choose one of ${names.join(", ")}`,
    commands: names.length === 0 ? [{}] : names.map((name) => ({ from: name })),
  };
}

/**
 * Returns the value of `--from` that selects a machine's data. If two machines have the same name, it uses the agent's
 * address instead.
 */
export function nameSource(
  { machine, data }: Pick<RecoverySource, "machine" | "data">,
  machines: readonly AnsweringMachine[],
): string {
  const hasDuplicateName = machines.some((other) => other !== machine && other.name === machine.name);
  const name = hasDuplicateName ? (listAgentAddresses(machine)[0] ?? machine.instance) : machine.name;
  return data?.folder === undefined ? name : `${name}/${data.folder}`;
}

function chooseNewest(options: SourceOptions): SourceChoice {
  const { machines, clusters } = options;
  const [top, ...others] = clusters
    .toSorted((a, b) => b.generation - a.generation)
    .flatMap((cluster) => {
      const [best] = rankWithinCluster(cluster.sources, options);
      return best === undefined ? [] : [{ cluster, best }];
    });
  if (top === undefined)
    return {
      type: "no-source",
      problem: "no machine that has answered has intact data or a backup",
      advice:
        "start `quorate join` on a machine that has its data, or with the cluster's --backup-to; if neither exists, begin again with `quorate new --signed`",
      commands: [],
    };

  const { cluster, best } = top;
  const rivals = others.flatMap((other) => findRival(other.cluster, cluster, machines) ?? []);
  if (rivals.length > 0)
    return describeConflict(
      "two clusters have accepted writes since they split, and only one can be kept",
      [best, ...rivals],
      machines,
    );
  const original = pickBackup(
    LATEST,
    listOriginals(best, options.sources.filter(isUsable), options),
    machines,
  );
  if (original !== undefined) return describeConflict(MAY_BE_COPY, [original, best], machines);
  const inactive = cluster.sources.find((source) => isInactive(source) && hasNewerLog(source, best));
  if (inactive !== undefined && !isComplete(best, cluster.sources))
    return describeConflict(
      "the newest data belongs to a member that was removed",
      [inactive, best],
      machines,
    );
  return { type: "source", source: best };
}

/**
 * Sorts one cluster's sources, best first. A member's data beats an equally recent backup. Data that was moved aside or
 * belongs to a removed member comes last. Of the backups, only the one that a restore would choose takes part.
 */
function rankWithinCluster(
  sources: readonly RecoverySource[],
  { machines, accepted }: SourceOptions,
): readonly RecoverySource[] {
  const compareMachines = createMachineOrder(machines);
  // Once the operator has accepted a complete log, a longer one can only add writes that were never acknowledged.
  const isSettled = (source: RecoverySource): boolean =>
    isSameSource(source, accepted) && isComplete(source, sources);
  const usable = sources.filter(isUsable);
  const latest = pickBackup(LATEST, usable, machines)?.backup;
  return usable
    .filter(({ backup }) => backup === undefined || backup.name === latest?.name)
    .toSorted(
      (a, b) =>
        prefer(isSettled, a, b) ||
        prefer(isInactive, b, a) ||
        comparePositions(b.lastEntry, a.lastEntry) ||
        prefer(({ data }) => data !== undefined, a, b) ||
        prefer((source) => isSameSource(source, accepted), a, b) ||
        (a.backup === undefined ? 0 : b.revision - a.revision) ||
        compareMachines(a, b),
    );
}

/** Finds data of another cluster that has writes which no recovery has already chosen to discard. */
export function findRival(
  other: KnownCluster,
  top: KnownCluster,
  machines: readonly AnsweringMachine[],
): RecoverySource | undefined {
  const usable = other.sources.filter(isUsable);
  // Backups of an earlier generation do not compete, because they are this cluster's own history.
  if (other.state !== "replaced")
    return usable.find(({ data }) => data !== undefined || other.generation === top.generation);
  const lineages = machines
    .map(({ lineage }) => lineage)
    .filter((lineage) => isReplaced(lineage, other.clusterId));
  return usable.find(
    ({ data }) =>
      data !== undefined && lineages.length > 0 && lineages.every((each) => hasLostWrites(each, data)),
  );
}

function chooseBackup(
  target: RestoreTarget,
  sources: readonly RecoverySource[],
  options: SourceOptions,
): SourceChoice {
  const { machines } = options;
  const backups = sources.flatMap(({ backup }) => backup ?? []);
  if (backups.length === 0)
    return {
      type: "no-source",
      problem: "no machine that has answered finds an intact backup",
      advice:
        "check that --backup-from names their location, as the machines see it, or start `quorate join` on a machine with the cluster's --backup-to",
      commands: [],
    };
  const best = pickBackup(target, sources, machines);
  if (best === undefined) {
    const { problem, advice, oldest } = explainTooEarly(backups, target, "--time");
    return { type: "no-source", problem: `there is ${problem}`, advice, commands: [oldest] };
  }
  const missed = best.backup && explainMissedRevision(best.backup, target, "--time");
  if (missed !== undefined && best.backup !== undefined)
    return { type: "no-source", ...missed, commands: [toExactTarget(best.backup)] };
  const originals = listOriginals(best, sources, options);
  const original = pickBackup(target, originals, machines) ?? pickBackup(LATEST, originals, machines);
  if (original === undefined) return { type: "source", source: best };
  // If the operator has named one of the two backups exactly, for example to resolve this conflict, use it.
  const named = [original, best].find(({ backup }) => backup !== undefined && isNamed(backup, target));
  if (named !== undefined) return { type: "source", source: named };
  if (!machines.some(({ member, data }) => hasLeader(member) && data?.clusterId === original.clusterId))
    return describeConflict(MAY_BE_COPY, [original, best], machines);
  // The original cluster is serving, so ignore the copy's backups and restore from the original's own history.
  const rest = sources.filter(({ clusterId }) => clusterId !== best.clusterId);
  return chooseBackup(target, rest, options);
}

function pickBackup(
  target: RestoreTarget,
  sources: readonly RecoverySource[],
  machines: readonly AnsweringMachine[],
): RecoverySource | undefined {
  const compareMachines = createMachineOrder(machines);
  const backups = sources.flatMap((source) =>
    source.backup === undefined ? [] : [{ source, ...source.backup }],
  );
  const byMachine = backups.toSorted((a, b) => compareMachines(a.source, b.source));
  return findBackup(byMachine, target)?.source;
}

/** If the source may be a backup from a copy of the cluster, returns the backups of the original cluster. */
function listOriginals(
  { backup }: RecoverySource,
  sources: readonly RecoverySource[],
  { machines, reportedId }: SourceOptions,
): readonly RecoverySource[] {
  const heldIds = machines.flatMap(({ data, lineage }) => [data?.clusterId, lineage?.clusterId]);
  if (backup === undefined || heldIds.includes(backup.clusterId)) return [];
  const listed = sources.flatMap((source) => source.backup ?? []);
  // Until the original takes its next backup, the only sign of a copy is that the machines or the token still belong to
  // the earlier cluster.
  const isKnown = machines.some(({ lineage }) => isReplaced(lineage, backup.clusterId));
  const unmoved = listed.find(
    ({ clusterId, generation }) =>
      clusterId !== backup.clusterId &&
      generation <= backup.generation &&
      [...heldIds, reportedId].includes(clusterId),
  );
  const original = (isKnown ? undefined : unmoved) ?? findOriginal(backup, listed);
  return sources.filter((source) => source.backup !== undefined && source.clusterId === original?.clusterId);
}

/**
 * Orders the machines that could build the new cluster. In the middle of an upgrade, one with the older release must
 * start it, or the others that have this release could not join. Otherwise the leader or the newest log is preferred,
 * because a restore backs up the chosen machine's data, and takes the present users and leases from it.
 */
function createMachineOrder(
  machines: readonly AnsweringMachine[],
): (a: RecoverySource, b: RecoverySource) => number {
  const excludedCounts = new Map(
    machines.map((first) => [first, machines.filter((other) => findVersionProblem(other, first)).length]),
  );
  const countExcluded = ({ machine }: RecoverySource): number => excludedCounts.get(machine) ?? 0;
  const getLastEntry = ({ machine }: RecoverySource) => machine.data?.contents?.lastEntry ?? EMPTY_LOG;
  return (a, b) =>
    prefer(hasDiskSpace, a, b) ||
    prefer(({ machine }) => machine.obstacle === undefined, a, b) ||
    prefer(({ machine }) => machine.data?.state === "intact", a, b) ||
    countExcluded(a) - countExcluded(b) ||
    prefer(({ machine }) => machine.member?.role === "leader", a, b) ||
    prefer(({ machine }) => isKeepingUp(machine), a, b) ||
    comparePositions(getLastEntry(b), getLastEntry(a)) ||
    prefer(({ machine }) => machine.failure === undefined, a, b);
}

/** An empty log has nothing to recover, and a machine that has left must not return just to fetch a backup. */
function isUsable({ machine, data }: RecoverySource): boolean {
  return data === undefined ? machine.data?.state !== "left" : data.contents?.lastEntry.index !== 0;
}

function prefer(test: (source: RecoverySource) => boolean, a: RecoverySource, b: RecoverySource): number {
  return Number(test(b)) - Number(test(a));
}

export function describeConflict(
  problem: string,
  choices: readonly RecoverySource[],
  machines: readonly AnsweringMachine[],
): Exclude<SourceChoice, { type: "source" }> {
  const commands = choices.map((source) =>
    source.backup === undefined ? { from: nameSource(source, machines) } : toExactTarget(source.backup),
  );
  const lines = commands.map((command) => `\`quorate ${formatCommand(command)}\``);
  return { type: "conflict", problem, advice: `choose with ${lines.join(" or ")}`, commands };
}
