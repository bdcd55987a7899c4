/** One look: asks the members that a token knows, then those that they name, and collects what the rule needs. */
import { isRunning, listPeerUrls } from "#etcd-api/peers/choose-cluster.ts";
import {
  findBelieved,
  findCandidate,
  listFurtherAddresses,
  MEMBERS_MAX,
} from "../rules/follow/choose-view.ts";
import { type Followed, listKnownMembers } from "../rules/follow/known-members.ts";
import type { Look } from "../rules/follow/observe.ts";
import type { FoundedClusters } from "./founded-clusters.ts";
import type { PeerAsker } from "./peer-asker.ts";

export interface LookTools {
  readonly asker: Pick<PeerAsker, "askForMembers" | "askForVersions" | "answers" | "locked" | "versions">;
  readonly founded: Pick<FoundedClusters, "find">;
  /** Whether to ask an address for its version too. */
  readonly needsVersion: (address: string) => boolean;
}

/** Returns undefined if the service may ask none of the members. @throws EnvironmentError for a failure of our own. */
export async function lookAtCluster(
  cluster: Followed,
  { asker, founded, needsVersion }: LookTools,
  now: number,
): Promise<Look | undefined> {
  const { answers, locked, versions } = asker;
  const known = listKnownMembers(cluster);
  await asker.askForMembers(known.slice(0, MEMBERS_MAX).flatMap(({ addresses }) => addresses));
  if (answers.length === 0) return undefined;
  const first = findCandidate(cluster, known, answers.filter(isRunning));
  if (first === undefined) return { answers, locked, now };

  await asker.askForMembers(listFurtherAddresses(cluster, first).slice(0, MEMBERS_MAX));
  const candidate = findCandidate(cluster, known, answers.filter(isRunning)) ?? first;
  await asker.askForVersions(candidate.answers.map(({ url }) => url).filter(needsVersion));
  const successor =
    candidate.isNew && cluster.kind === "open" ? findBelieved(cluster, candidate.answers) : undefined;
  const founder = successor && (await founded.find(candidate.clusterId, listPeerUrls(successor)[0] ?? ""));
  return { answers, locked, versions, isClaimed: founder !== undefined && founder !== cluster.token, now };
}
