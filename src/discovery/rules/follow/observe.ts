/** The rule that turns one look at a cluster into its token's next observation. Pure. */
import {
  type Cluster,
  isRunning,
  type PeerAnswer,
  type RunningPeer,
  sharesMajority,
} from "#etcd-api/peers/choose-cluster.ts";
import { compareMembers } from "#etcd-api/peers/member-json.ts";
import { formatId, withHexId } from "#etcd-api/proto/member-id.ts";
import { isMajority } from "#lib/quorum.ts";
import { findBelieved, findCandidate, mayBeRestored } from "./choose-view.ts";
import { findPresentPort } from "./client-entries.ts";
import { type Followed, getFollowedId, type KnownMember, listKnownMembers } from "./known-members.ts";
import { type Observation, type ObservedMember, SEEN_STEP_MS } from "./observation.ts";

/** A member or a majority counts as gone after this long, so that a restart changes nothing. */
export const SILENCE_MS = 20_000;

export interface Look {
  /** The `url` of each is one of the `addresses` of a known member, or of a member in another answer. */
  readonly answers: readonly PeerAnswer[];
  /** The addresses that demanded a client certificate. That is no answer, but no silence either. */
  readonly locked?: readonly string[];
  /** The versions of etcd that some addresses have named. The others keep theirs. */
  readonly versions?: ReadonlyMap<string, string>;
  /** Whether another token has founded the cluster that `findCandidate` returns. */
  readonly isClaimed?: boolean;
  /** Set if the token's owner has looked. With `any`, the owner vouches for whichever cluster answers. */
  readonly sync?: "own" | "any";
  /** When the look began, in milliseconds since 1970. */
  readonly now: number;
}

/** What one look passes to the next. It is not stored, because a short silence is not worth a write. */
export interface LookMemory {
  /** Since when each address has not answered for the cluster. */
  readonly silentSince: ReadonlyMap<string, number>;
  /** Since when no list has been believed. */
  readonly lostSince?: number | undefined;
  /** When a list was last believed. */
  readonly seenAt?: number | undefined;
}

export interface Observed {
  /** It is the token's own object if nothing needs to be stored. */
  readonly observation: Observation | undefined;
  readonly memory: LookMemory;
  /** What this look has found, even if the observation does not say so yet. */
  readonly outcome: Observation["state"];
}

const NO_MEMORY: LookMemory = { silentSince: new Map() };
const UNSEEN: Observation = { state: "silent", members: [], reached: [], down: [], foreign: [], absent: [] };

export function observe(cluster: Followed, look: Look, last = NO_MEMORY): Observed {
  const { now } = look;
  const stored = cluster.observation;
  const running = look.answers.filter(isRunning);
  const before = listKnownMembers(cluster);
  const choice = chooseView(cluster, before, running, look);
  const view = choice === "superseded" ? undefined : choice;
  const known = view
    ? listKnownMembers(cluster, view.members.toSorted(compareMembers).map(withHexId))
    : before;
  const { present, strangers } = sortAnswers(cluster, known, running, view);

  const addresses = known.flatMap((member) => member.addresses);
  const locked = look.locked ?? [];
  const silent = addresses.filter((url) => !present.has(url) && !locked.includes(url));
  const memory: LookMemory = {
    silentSince: new Map(silent.map((url) => [url, last.silentSince.get(url) ?? now])),
    lostSince: view ? undefined : (last.lostSince ?? now),
    seenAt: view ? now : last.seenAt,
  };
  const outcome = view ? "seen" : findObstacle(choice, known, present, locked);
  // The service may be unable to reach what the owner's machine sees.
  if (!view && stored?.isSynced && look.sync === undefined) return { observation: stored, memory, outcome };

  const isSynced = look.sync === undefined ? undefined : true;
  // What one place could reach says nothing about the other.
  const old =
    stored?.isSynced === isSynced ? (stored ?? UNSEEN) : { ...UNSEEN, ...stored, reached: [], down: [] };
  const isLong = (since = now): boolean => now - since >= SILENCE_MS;
  const state = chooseState(old.state, outcome, isLong(memory.lostSince));
  const isSettled = view !== undefined || state !== "seen";
  const reached = addresses.filter(
    (url) => present.has(url) || (old.reached.includes(url) && silent.includes(url)),
  );
  const hasGone = (url: string): boolean => isSettled && isLong(memory.silentSince.get(url));
  const down = reached.filter((url) => !present.has(url) && (old.down.includes(url) || hasGone(url)));
  // A stranger that has stopped answering leaves a member that is merely down. Without a majority, nobody counts as down,
  // so the stranger's address would be published again.
  const isStillForeign = (url: string): boolean =>
    old.foreign.includes(url) &&
    !present.has(url) &&
    !(view && down.includes(url) && !running.some((it) => it.url === url));
  const next: Observation = {
    ...old,
    ...(view && describeView(cluster, { view, before, known, present, look })),
    state,
    isSynced,
    reached,
    down,
    foreign: addresses.filter((url) => (strangers.has(url) && state !== "superseded") || isStillForeign(url)),
    seenAt: view ? now : (state !== old.state && memory.seenAt) || old.seenAt,
    lostAt: state !== "silent" ? undefined : old.state === "silent" ? old.lostAt : now,
  };
  return { observation: keepIfSame(stored, next), memory, outcome };
}

function chooseView(
  cluster: Followed,
  known: readonly KnownMember[],
  running: readonly RunningPeer[],
  { sync, isClaimed }: Look,
): Cluster | "superseded" | undefined {
  if (sync === "any") return findBelieved(cluster, running);
  const candidate = findCandidate(cluster, known, running);
  const view = candidate && findBelieved(cluster, candidate.answers);
  if (view === undefined || candidate?.isNew !== true) return view;
  // CI founds one cluster after another on the same machines, under the same names. That is no restore.
  if (isClaimed === true || cluster.observation?.state === "superseded") return "superseded";
  return candidate.hasSameNames ? view : undefined;
}

/** Finds the addresses that answer for the token's cluster, and those that belong to another one. */
function sortAnswers(
  cluster: Followed,
  known: readonly KnownMember[],
  running: readonly RunningPeer[],
  view: Cluster | undefined,
): Record<"present" | "strangers", ReadonlySet<string>> {
  const ownId = view ? formatId(view.clusterId) : getFollowedId(cluster);
  const present = new Set<string>();
  const strangers = new Set<string>();
  for (const answer of ownId === undefined ? [] : running) {
    const isOwn = formatId(answer.cluster.clusterId) === ownId;
    if (isOwn && (view === undefined || sharesMajority(view, answer.cluster))) present.add(answer.url);
    else if (view !== undefined || !mayBeRestored(cluster, known, answer)) strangers.add(answer.url);
  }
  return { present, strangers };
}

function findObstacle(
  choice: Cluster | "superseded" | undefined,
  known: readonly KnownMember[],
  present: ReadonlySet<string>,
  locked: readonly string[],
): Observation["state"] {
  if (choice === "superseded") return choice;
  const voters = known.filter(({ isVoter }) => isVoter);
  const alive = voters.filter(({ addresses }) =>
    addresses.some((url) => present.has(url) || locked.includes(url)),
  );
  return locked.length > 0 && isMajority(alive.length, voters.length) ? "locked" : "silent";
}

function chooseState(
  old: Observation["state"],
  outcome: Observation["state"],
  isLongLost: boolean,
): Observation["state"] {
  if (outcome === "seen" || outcome === "superseded") return outcome;
  if (old === "seen" && !isLongLost) return old;
  // Nobody has been watching a locked cluster, so we cannot say since when it has been silent.
  return old === "superseded" || old === "locked" ? old : outcome;
}

interface Sighting {
  readonly view: Cluster;
  readonly before: readonly KnownMember[];
  readonly known: readonly KnownMember[];
  readonly present: ReadonlySet<string>;
  readonly look: Look;
}

function describeView(
  cluster: Followed,
  { view, before, known, present, look }: Sighting,
): Pick<Observation, "clusterId" | "members" | "unlistedCount" | "absent"> {
  const members = known.flatMap((member): ObservedMember | readonly [] => {
    if (member.observed === undefined) return [];
    const { id, name, peerUrls, clientUrls, isLearner } = member.observed;
    const same = before.find(({ observed }) => observed?.id === id);
    const previous =
      same ?? before.find(({ addresses }) => addresses.some((url) => member.addresses.includes(url)));
    const named = member.addresses.map((url) => look.versions?.get(url)).find((it) => it !== undefined);
    const version = named ?? same?.observed?.version;
    return {
      id,
      name,
      peerUrls,
      clientUrls,
      isLearner,
      version,
      presentPort: findPresentPort(cluster, previous, member),
    };
  });
  const unlistedCount = view.members.length - members.length;
  // If the cluster has members that we could not match, a listed one may be among them under another name and URL.
  const missing = known.filter(({ observed }) => observed === undefined && unlistedCount === 0);
  return {
    clusterId: formatId(view.clusterId),
    members,
    unlistedCount: unlistedCount || undefined,
    absent: missing.flatMap(({ addresses }) => addresses).filter((url) => !present.has(url)),
  };
}

function keepIfSame(stored: Observation | undefined, next: Observation): Observation | undefined {
  const old = stored ?? UNSEEN;
  const isDue = Math.abs((next.seenAt ?? 0) - (old.seenAt ?? 0)) >= SEEN_STEP_MS;
  return isDue || summarize(old) !== summarize(next) ? next : stored;
}

/** A store or another version may have changed the order of the fields. */
function summarize(observation: Observation): string {
  const { state, isSynced, clusterId, members, unlistedCount, reached, down, foreign, absent } = observation;
  const rows = members.map((it) => [
    it.id,
    it.name,
    it.peerUrls,
    it.clientUrls,
    it.isLearner,
    it.version,
    it.presentPort,
  ]);
  return JSON.stringify([state, isSynced, clusterId, rows, unlistedCount, reached, down, foreign, absent]);
}
