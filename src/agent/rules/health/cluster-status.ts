/** Decides which cluster the machines' answers are about, and whose member list to believe. Pure. */

import { compareNames } from "#discovery-api/signed/members.ts";
import type { Announcement, Report, ReportedMember } from "#discovery-api/signed/messages.ts";
import { isReplaced } from "../lineage.ts";
import {
  type ClusterMembers,
  hasLeader,
  isServing,
  type MachineStatus,
  type SecretStatus,
} from "../machine-status.ts";
import {
  type AnsweringMachine,
  findSilentMembers,
  type MachineSurvey,
  type SilentMember,
} from "../machine-survey.ts";

export interface TokenHints {
  readonly report?: Pick<Report, "clusterId" | "members" | "health" | "lastBackup"> | undefined;
  readonly size?: number | undefined;
  readonly announcements?: readonly Pick<Announcement, "name" | "reason">[] | undefined;
  /** The command's own secrets, the current one first. */
  readonly secrets?: readonly SecretStatus[] | undefined;
  /** Why the token could not be read. */
  readonly error?: Error | undefined;
}

/** A survey of the machines, with what it says about their cluster. */
export interface ClusterStatus extends MachineSurvey {
  readonly clusterId: string | undefined;
  readonly members: readonly ReportedMember[];
  readonly silent: readonly SilentMember[];
  readonly size: number | undefined;
  /** The best-informed machine of this cluster whose member serves. If there is one, the cluster has a quorum. */
  readonly serving: AnsweringMachine | undefined;
}

export function toClusterStatus(survey: MachineSurvey, { report, size }: TokenHints): ClusterStatus {
  const machines = survey.machines.toSorted(compareKnowledge);
  const lists = [...machines.map(getOwnCluster), ...machines.map(({ lineage }) => lineage), report];
  const cluster = lists.find(
    (list) =>
      list !== undefined &&
      list.members.length > 0 &&
      !machines.some(({ lineage }) => isReplaced(lineage, list.clusterId)),
  );
  return {
    ...survey,
    clusterId: cluster?.clusterId,
    members: cluster?.members.toSorted((a, b) => compareNames(a.name, b.name)) ?? [],
    silent: cluster === undefined ? [] : findSilentMembers(survey, cluster),
    // Agents learn of a resize later than the token does, but a token learns of a recovery later than the agents do.
    size:
      report?.clusterId === cluster?.clusterId ? (size ?? machines[0]?.size) : (machines[0]?.size ?? size),
    serving: machines.find(
      (each) => isServing(each.member) && getOwnCluster(each)?.clusterId === cluster?.clusterId,
    ),
  };
}

/**
 * Returns the machine's own member list. It prefers the running member's list, which is newer than the one on the disk.
 */
export function getOwnCluster({ member, data }: MachineStatus): ClusterMembers | undefined {
  if (member?.cluster !== undefined) return member.cluster;
  return data?.clusterId === undefined ? undefined : { clusterId: data.clusterId, members: data.members };
}

/** Returns the member whose data this machine has, if the cluster lists it. */
export function findMembership(
  { data }: MachineStatus,
  { clusterId, members }: ClusterStatus,
): ReportedMember | undefined {
  return members.find(({ id }) => id === data?.memberId && clusterId === data.clusterId);
}

function compareKnowledge(a: MachineStatus, b: MachineStatus): number {
  const compare = (measure: (machine: MachineStatus) => number | boolean): number =>
    Number(measure(b)) - Number(measure(a));
  return (
    compare(({ member }) => member?.serves === true) ||
    compare(({ member }) => hasLeader(member)) ||
    compare(({ member }) => member?.role === "leader") ||
    compare(({ data }) => data?.state === "intact") ||
    compare(({ data }) => data?.generation ?? 0) ||
    // A member that cannot be asked may be serving, and its list is then the current one.
    compare(({ member }) => member?.role === "unknown" && member.cluster !== undefined) ||
    compare(({ member }) => member?.appliedIndex ?? 0)
  );
}

/**
 * Returns a machine whose member belongs to the join URL's cluster, preferably one that serves. Returns undefined if no
 * member has published a client URL yet, or if two clusters qualify.
 */
export function chooseCluster(
  machines: readonly MachineStatus[],
  report?: Pick<Report, "clusterId" | "generation">,
): MachineStatus | undefined {
  const current = machines.filter(({ member, data }) => {
    const cluster = member?.cluster;
    if (!cluster?.members.some(({ clientUrls }) => clientUrls.length > 0)) return false;
    if (machines.some(({ lineage }) => isReplaced(lineage, cluster.clusterId))) return false;
    // Right after a recovery, the token still describes the old cluster.
    return (
      report === undefined ||
      report.clusterId === cluster.clusterId ||
      (data?.generation ?? 0) > report.generation
    );
  });
  if (new Set(current.map(({ member }) => member?.cluster?.clusterId)).size > 1) return undefined;
  return current.find(({ member }) => isServing(member)) ?? current[0];
}
