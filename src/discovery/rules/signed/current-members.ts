/** The current state of a cluster, from its last report, or from its founders if it has not reported. Pure. */
import { clusterId, formatId } from "#wire/proto/member-id.ts";
import { foundingToken } from "#wire/signed/founding-token.ts";
import {
  addAnnouncedFaults,
  dropCutOff,
  type HealthVerdict,
  isFault,
  judgeHealth,
  UNREPORTED,
} from "#wire/signed/judge-health.ts";
import type { ReportedMember } from "#wire/signed/messages.ts";
import { type Cluster, hasRegistered, isSealed, votersOf } from "../cluster.ts";
import { memberIdOf } from "../member-id.ts";
import { descriptorOf, listAnnouncements, messageIn, reportOf } from "./stored-messages.ts";

/**
 * Returns the cluster with its founders' final member IDs. For a signed token these depend on all registrations, so the
 * stored IDs are provisional.
 */
export function withFinalIds(cluster: Cluster): Cluster {
  if (cluster.signed === undefined || !isSealed(cluster)) return cluster;
  const founders = cluster.signed.registrations.map((each) => messageIn("registration", each));
  const token = foundingToken(cluster.token, founders);
  return {
    ...cluster,
    members: cluster.members.map((it) => ({ ...it, id: memberIdOf(it.peerUrls, token) })),
  };
}

/** Returns the current members, including learners but not proxies. */
export function currentMembers(cluster: Cluster): readonly ReportedMember[] {
  return (
    reportOf(cluster)?.members ??
    votersOf(withFinalIds(cluster)).map(({ id, name, peerUrls }) => ({
      id,
      name,
      peerUrls,
      clientUrls: [],
      isLearner: false,
    }))
  );
}

export function currentVoters(cluster: Cluster): readonly ReportedMember[] {
  return currentMembers(cluster).filter(({ isLearner }) => !isLearner);
}

/** The number of voting members up to which new machines may join. */
export function wantedSizeOf(cluster: Cluster): number {
  return reportOf(cluster)?.size ?? cluster.size;
}

/** The number of voting members that can still join. */
export function vacanciesOf(cluster: Cluster): number {
  return Math.max(0, wantedSizeOf(cluster) - currentVoters(cluster).length);
}

/** Whether the cluster has reported, so that the token describes a running cluster rather than its bootstrap. */
export function isFollowed({ signed }: Cluster): boolean {
  return signed?.report !== undefined;
}

/** Whether it is too late for a signed token's founders to register. @param now Milliseconds since 1970. */
export function hasFoundingEnded(cluster: Cluster, now: number): boolean {
  return now > (descriptorOf(cluster)?.foundUntil ?? now);
}

/**
 * Returns a cluster's health. Undefined for an open token, and while a signed token waits for its founders.
 * @param now Milliseconds since 1970.
 */
export function healthOf(cluster: Cluster, now: number): HealthVerdict | undefined {
  const report = reportOf(cluster);
  const isFounded = cluster.signed !== undefined && isSealed(cluster);
  // Include expired announcements here: a fault that has expired without being withdrawn makes the cluster silent.
  if (report === undefined && !isFounded && !listAnnouncements(cluster, 0).some(isFault)) return undefined;
  const verdict =
    report === undefined ? UNREPORTED : judgeHealth(report, cluster.signed?.reportedAt ?? 0, now);
  const announcements = listAnnouncements(cluster, now);
  return addAnnouncedFaults(verdict, report ? dropCutOff(announcements, report, verdict) : announcements);
}

/**
 * Returns etcd's cluster ID. Undefined until all founders have registered, because members that start through DNS
 * compute different IDs.
 */
export function clusterIdOf(cluster: Cluster): string | undefined {
  if (isFollowed(cluster)) return reportOf(cluster)?.clusterId;
  const founders = votersOf(withFinalIds(cluster));
  if (!isSealed(cluster) || !founders.every(hasRegistered)) return undefined;
  return formatId(clusterId(founders.map(({ id }) => BigInt(`0x${id}`))));
}

/** Returns the value for `--initial-cluster`, or undefined while the cluster is incomplete. */
export function initialCluster(cluster: Cluster): string | undefined {
  if (!isSealed(cluster)) return undefined;
  const voters = currentVoters(cluster);
  const pairs = voters.flatMap(({ id, name, peerUrls }, at) => {
    // etcd's member API allows names that `--initial-cluster` cannot express.
    const isUsable = /^[^=,\uFFFD]+$/.test(name) && voters.findIndex((each) => each.name === name) === at;
    return peerUrls.map((url) => `${isUsable ? name : id}=${url}`);
  });
  return pairs.join(",");
}
