/** A cluster as it is today: its last report, or else its founders. Pure. */
import { clusterId, formatId } from "#wire/proto/member-id.ts";
import type { ReportedMember } from "#wire/report/report.ts";
import { type Cluster, hasRegistered, isSealed, type Member, type MemberId, votersOf } from "../cluster.ts";
import { idIn } from "../member-id.ts";

/** Includes learners, but not proxies. */
export function currentMembers(cluster: Cluster): readonly ReportedMember[] {
  return (
    cluster.report?.members ??
    votersOf(cluster).map(({ id, name, peerUrls }) => ({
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
  return cluster.wantedSize ?? cluster.size;
}

export function vacanciesOf(cluster: Cluster): number {
  return Math.max(0, wantedSizeOf(cluster) - currentVoters(cluster).length);
}

/** Whether the token describes a running cluster, and no longer its bootstrap. */
export function isFollowed({ report, wantedSize }: Cluster): boolean {
  return report !== undefined || wantedSize !== undefined;
}

/** Undefined while a founder has not registered, because members that start through DNS compute other IDs. */
export function clusterIdOf(cluster: Cluster): string | undefined {
  if (cluster.report !== undefined) return cluster.report.clusterId;
  const founders = votersOf(cluster);
  if (!isSealed(cluster) || !founders.every(hasRegistered)) return undefined;
  return formatId(clusterId(founders.map(({ id }) => BigInt(`0x${id}`))));
}

/** Returns a founder's entry in the last report. A declared founder may start with either protocol's ID. */
export function reportOfFounder(cluster: Cluster, founder: Member): ReportedMember | undefined {
  const ids: readonly string[] = [founder.id, idIn("v3", cluster.token, founder)];
  return cluster.report?.members.find(({ id }) => ids.includes(id));
}

const listings = new WeakMap<Cluster, Cluster>();

/**
 * Returns the cluster that discovery clients read. While the founders are the voting members, that is `cluster` itself,
 * because a slow founder needs their exact list. Afterwards it is a full token of today's voting members.
 */
export function listingOf(cluster: Cluster): Cluster {
  if (cluster.report === undefined) return cluster;
  const listing = listings.get(cluster) ?? (isAsFounded(cluster) ? cluster : listVoters(cluster));
  listings.set(cluster, listing);
  return listing;
}

function isAsFounded(cluster: Cluster): boolean {
  const isUnchanged = (founder: Member): boolean =>
    reportOfFounder(cluster, founder)?.peerUrls.toSorted().join() === founder.peerUrls.toSorted().join();
  return currentVoters(cluster).length === cluster.size && votersOf(cluster).every(isUnchanged);
}

function listVoters(cluster: Cluster): Cluster {
  const voters = currentVoters(cluster);
  const members = voters.map(({ id, name: given, peerUrls }, at): Member => {
    // etcd's member API allows names that `--initial-cluster` cannot express.
    const isUsable = /^[^=,\uFFFD]+$/.test(given) && voters.findIndex((each) => each.name === given) === at;
    const name = isUsable ? given : id;
    return {
      id: id as MemberId,
      // This makes `idIn` show the real ID in both protocols.
      protocol: "v3",
      value: peerUrls.map((url) => `${name}=${url}`).join(","),
      name,
      peerUrls,
      createdIndex: cluster.sealedIndex ?? cluster.createdIndex,
      registeredAt: cluster.createdAt,
      from: "",
      discoveryUrl: undefined,
      answered: true,
    };
  });
  return { ...cluster, size: members.length, members };
}
