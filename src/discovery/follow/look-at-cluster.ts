/** One look: asks the members that a token knows, then those that they name, and then their client ports. */
import { isRunning, listPeerUrls } from "#etcd-api/peers/choose-cluster.ts";
import {
  findBelieved,
  findCandidate,
  listFurtherAddresses,
  MEMBERS_MAX,
} from "../rules/follow/choose-view.ts";
import { describeMembers, listNamesToCompare } from "../rules/follow/describe-members.ts";
import { type Followed, getFollowedId, listKnownMembers } from "../rules/follow/known-members.ts";
import type { ClientAnswer, HeldPorts, Hold, Look } from "../rules/follow/look.ts";
import type { LookMemory } from "../rules/follow/observe.ts";
import type { FoundedClusters } from "./founded-clusters.ts";
import type { PeerAsker } from "./peer-asker.ts";

/** A port that logs each of our attempts is only asked this often, unless its member has been away. */
const HOLD_MS = 24 * 3_600_000;

export interface LookTools {
  readonly asker: Pick<PeerAsker, keyof PeerAsker>;
  readonly founded: Pick<FoundedClusters, "find">;
  /** Whether to ask an address for its version too. */
  readonly needsVersion: (address: string) => boolean;
  readonly memory: LookMemory | undefined;
}

/** Returns undefined if the service may ask none of the members. @throws EnvironmentError for a failure of our own. */
export async function lookAtCluster(
  cluster: Followed,
  { asker, founded, needsVersion, memory }: LookTools,
  moment: Pick<Look, "now" | "tick" | "clientPort">,
): Promise<Look | undefined> {
  const { answers, locked, refused, unasked, versions } = asker;
  const holds = new Holds(memory?.held, moment.tick ?? moment.now);
  const askPeers = async (addresses: readonly string[]): Promise<void> => {
    const held = addresses.filter((url) => holds.recall(url) !== undefined);
    await asker.askForMembers(addresses.filter((url) => !held.includes(url)));
    for (const url of locked) holds.note(url, "locked");
    locked.push(...held.filter((url) => !locked.includes(url)));
  };
  const known = listKnownMembers(cluster);
  await askPeers(known.slice(0, MEMBERS_MAX).flatMap(({ addresses }) => addresses));
  if (answers.length === 0 && locked.length === 0) return undefined;
  const first = findCandidate(cluster, known, answers.filter(isRunning));
  if (first !== undefined) await askPeers(listFurtherAddresses(cluster, first).slice(0, MEMBERS_MAX));

  const candidate = first && findCandidate(cluster, known, answers.filter(isRunning));
  const isForeign = candidate?.kinship === "successor" || candidate?.kinship === "neighbour";
  const believed = candidate && findBelieved(cluster, candidate.answers);
  // Without a majority, one member's list will do if that member has a leader.
  const given = believed ?? (candidate?.kinship === undefined ? candidate?.answers[0]?.cluster : undefined);
  const view = isForeign || (given?.members.length ?? 0) > MEMBERS_MAX ? undefined : given;
  const names = await lookUpAll(asker, view ? listNamesToCompare(cluster, view) : []);
  const lists =
    view === undefined || (view === believed && candidate?.kinship === undefined)
      ? [view]
      : [view, undefined];
  const members = lists.flatMap((list) => describeMembers(cluster, list, { ...moment, names }));

  // Another cluster's port has its own answer, even at the same URL.
  const clusterId = candidate?.clusterId ?? getFollowedId(cluster);
  const wasSilent = (url: string): boolean => memory?.silentSince.has(url) === true;
  const asked = new Map<string, Promise<ClientAnswer>>();
  for (const { addresses, observed } of members) {
    const hasReturned = candidate?.answers.some(({ url }) => addresses.includes(url) && wasSilent(url));
    for (const url of observed?.endpoints ?? [])
      asked.getOrInsertComputed(url, () => askClient(asker, holds, url, `${url} ${clusterId}`, hasReturned));
  }
  const clients = new Map(
    await Promise.all([...asked].map(async ([url, answer]) => [url, await answer] as const)),
  );

  const unversioned: string[] = [];
  for (const { addresses, observed } of members) {
    const readable = observed?.endpoints?.filter((url) => clients.get(url)?.type === "status") ?? [];
    if (readable.length === 0) unversioned.push(...addresses.filter(needsVersion));
    if (readable.some(wasSilent) && !isForeign) for (const url of addresses) holds.release(url);
  }
  await asker.askForVersions(unversioned.filter((url) => candidate?.answers.some((it) => it.url === url)));

  const mayBeFounded =
    candidate?.kinship !== undefined && candidate.kinship !== "own" && candidate.kinship !== "neighbour";
  const theirs = mayBeFounded ? candidate.answers[0]?.cluster : undefined;
  const founder =
    candidate && theirs && (await founded.find(candidate.clusterId, listPeerUrls(theirs)[0] ?? ""));
  const isClaimed = founder !== undefined && founder !== cluster.token;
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
    held: holds.next,
  };
}

async function lookUpAll(
  asker: LookTools["asker"],
  hosts: readonly string[],
): Promise<ReadonlyMap<string, readonly string[]>> {
  const found = await Promise.all(hosts.map(async (host) => [host, await asker.lookUp(host)] as const));
  return new Map(found.flatMap(([host, addresses]) => (addresses === undefined ? [] : [[host, addresses]])));
}

async function askClient(
  asker: LookTools["asker"],
  holds: Holds,
  url: string,
  key: string,
  hasReturned = false,
): Promise<ClientAnswer> {
  const held = hasReturned ? undefined : holds.recall(key);
  if (held === "locked" || held === "closed") return { type: held };
  const answer = await asker.askClientPort(url, held === "health");
  if (answer.type === "locked" || answer.type === "closed" || answer.type === "health")
    holds.note(key, answer.type);
  return answer;
}

/** Passes the held ports from one look to the next. A port that a look does not mention is forgotten. */
class Holds {
  readonly next = new Map<string, Hold>();
  readonly #last: HeldPorts | undefined;
  readonly #tick: number;

  constructor(last: HeldPorts | undefined, tick: number) {
    this.#last = last;
    this.#tick = tick;
  }

  /** Returns the port's last answer if it is still held. */
  recall(key: string): ClientAnswer["type"] | undefined {
    const hold = this.#last?.get(key);
    if (hold === undefined || hold.until <= this.#tick) return undefined;
    this.next.set(key, hold);
    return hold.type;
  }

  note(key: string, type: ClientAnswer["type"]): void {
    if (this.next.get(key)?.type === type) return;
    // A member that is stopping also closes a connection, so that only counts the second time.
    const isFirstClose = type === "closed" && this.#last?.get(key)?.type !== type;
    this.next.set(key, { type, until: this.#tick + (isFirstClose ? 0 : HOLD_MS) });
  }

  release(key: string): void {
    this.next.delete(key);
  }
}
