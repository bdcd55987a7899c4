/** One look: asks the members that a token knows, then those that they name, and then their client ports. */
import { type Cluster, isRunning, listPeerUrls } from "#etcd-api/peers/choose-cluster.ts";
import {
  type Candidate,
  findBelieved,
  findCandidate,
  listFurtherAddresses,
  MEMBERS_MAX,
} from "../rules/follow/choose-view.ts";
import { describeMembers, listNamesToCompare } from "../rules/follow/describe-members.ts";
import {
  type Followed,
  getFollowedId,
  type KnownMember,
  listKnownMembers,
} from "../rules/follow/known-members.ts";
import type { ClientAnswer, Look } from "../rules/follow/look.ts";
import type { LookMemory } from "../rules/follow/observe.ts";
import type { FoundedClusters } from "./founded-clusters.ts";
import { HeldPorts } from "./held-ports.ts";
import type { PeerAsker } from "./peer-asker.ts";

export interface LookTools {
  readonly asker: Pick<PeerAsker, keyof PeerAsker>;
  readonly founded: Pick<FoundedClusters, "find">;
  /** Whether to ask a peer address for its version, if Status does not give it. */
  readonly needsVersion: (address: string) => boolean;
  readonly memory: LookMemory | undefined;
}

interface Visit extends LookTools {
  readonly cluster: Followed;
  readonly held: HeldPorts;
}

/** Returns undefined if the service may ask none of the members. @throws EnvironmentError for a failure of our own. */
export async function lookAtCluster(
  cluster: Followed,
  tools: LookTools,
  moment: Pick<Look, "now" | "tick" | "clientPort">,
): Promise<Look | undefined> {
  const { asker, needsVersion, memory } = tools;
  const { answers, locked, refused, unasked, versions } = asker;
  const visit = { ...tools, cluster, held: new HeldPorts(memory?.held, moment.tick ?? moment.now) };
  const candidate = await askPeers(visit);
  if (answers.length === 0 && locked.length === 0) return undefined;

  const view = candidate && chooseList(cluster, candidate);
  const names = await lookUp(visit, view ? listNamesToCompare(cluster, view) : []);
  // Unless the token is sure to take this list, its present members need an answer too.
  const isSure = candidate?.kinship === undefined && view === findBelieved(cluster, candidate?.answers ?? []);
  const lists = new Set(isSure ? [view] : [view, undefined]);
  const members = [...lists].flatMap((list) => describeMembers(cluster, list, { ...moment, names }));
  const clients = await askClientPorts(visit, members, candidate);

  const unread = members.filter(
    (it) => !it.observed?.endpoints?.some((url) => clients.get(url)?.type === "status"),
  );
  const answering = candidate?.answers.map(({ url }) => url) ?? [];
  await asker.askForVersions(
    answering.filter((url) => needsVersion(url) && unread.some((it) => it.addresses.includes(url))),
  );
  const isClaimed = candidate !== undefined && (await isFoundedByOther(visit, candidate));
  return {
    ...moment,
    answers,
    locked,
    refused,
    unasked,
    clients,
    names,
    versions,
    isClaimed,
    held: visit.held.next,
  };
}

async function askPeers({ cluster, asker, held }: Visit): Promise<Candidate | undefined> {
  const known = listKnownMembers(cluster);
  const ask = async (addresses: readonly string[]): Promise<Candidate | undefined> => {
    const skipped = addresses.filter((url) => held.recall(url) !== undefined);
    await asker.askForMembers(addresses.filter((url) => !skipped.includes(url)));
    for (const url of asker.locked) held.note(url, "locked");
    asker.locked.push(...skipped.filter((url) => !asker.locked.includes(url)));
    return findCandidate(cluster, known, asker.answers.filter(isRunning));
  };
  const first = await ask(known.slice(0, MEMBERS_MAX).flatMap(({ addresses }) => addresses));
  return first && ask(listFurtherAddresses(cluster, first).slice(0, MEMBERS_MAX));
}

/** Returns the list whose members the token may come to stand for. */
function chooseList(cluster: Followed, { kinship, answers }: Candidate): Cluster | undefined {
  if (kinship === "successor" || kinship === "neighbour") return undefined;
  // Without a majority, one of our members' lists will do if that member has a leader.
  const single = answers.find((it) => kinship === undefined && it.cluster.members.length <= MEMBERS_MAX);
  return findBelieved(cluster, answers) ?? single?.cluster;
}

async function lookUp({ asker }: Visit, hosts: readonly string[]): Promise<Map<string, readonly string[]>> {
  const names = new Map<string, readonly string[]>();
  const lookUps = hosts.slice(0, 2 * MEMBERS_MAX).map(async (host) => {
    const addresses = await asker.lookUp(host);
    if (addresses !== undefined) names.set(host, addresses);
  });
  await Promise.all(lookUps);
  return names;
}

/** A member that has been away may have come back with other settings, so both its ports are then asked again. */
async function askClientPorts(
  { cluster, asker, held, memory }: Visit,
  members: readonly KnownMember[],
  candidate: Candidate | undefined,
): Promise<Map<string, ClientAnswer>> {
  const wasSilent = (url: string): boolean => memory?.silentSince.has(url) === true;
  const owners = new Map(
    members.flatMap((it) => it.observed?.endpoints?.map((url) => [url, it] as const) ?? []),
  );
  const clients = new Map<string, ClientAnswer>();
  const asked = [...owners].map(async ([url, { addresses }]) => {
    // What one cluster has answered at this URL says nothing about the next one. A possible restore may have a stranger's ID.
    const key = `${url} ${candidate?.clusterId ?? getFollowedId(cluster)} ${candidate?.kinship === "alike"}`;
    const isBack = candidate?.answers.some((it) => addresses.includes(it.url) && wasSilent(it.url));
    const last = isBack && candidate?.kinship === undefined ? undefined : held.recall(key);
    const answer: ClientAnswer =
      last === "locked" || last === "closed"
        ? { type: last }
        : await asker.askClientPort(url, last === "health");
    held.note(key, answer.type);
    clients.set(url, answer);
    const serves =
      answer.type === "status" &&
      answer.leaderId !== undefined &&
      answer.clusterId === getFollowedId(cluster);
    if (serves && wasSilent(url)) for (const address of addresses) held.next.delete(address);
  });
  await Promise.all(asked);
  return clients;
}

async function isFoundedByOther({ cluster, founded }: Visit, candidate: Candidate): Promise<boolean> {
  const { clusterId, kinship, answers } = candidate;
  if (kinship === undefined || kinship === "own" || kinship === "neighbour" || answers[0] === undefined)
    return false;
  const founder = await founded.find(clusterId, listPeerUrls(answers[0].cluster)[0] ?? "");
  return founder !== undefined && founder !== cluster.token;
}
