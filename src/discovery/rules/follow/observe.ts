/** The rule that turns one look at a cluster into its token's next observation. Pure. */
import { type Cluster, isRunning, listVoters } from "#etcd-api/peers/choose-cluster.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { selectSharedEndpoints, sortObservedTargets } from "../dns/client-targets.ts";
import { toPublishedCluster } from "../dns/dns-records.ts";
import {
  type AddressCondition,
  applyFinding,
  getAddressCondition,
  isImmediate,
  toLists,
} from "./address-condition.ts";
import { type Candidate, findCandidate, judgeCandidate } from "./choose-view.ts";
import { STALE_MS } from "./condition.ts";
import { type Followed, getFollowedId, listKnownMembers } from "./known-members.ts";
import type { Holds, Look, MemberStatus } from "./look.ts";
import { type Observation, type ObservedMember, SEEN_STEP_MS } from "./observation.ts";
import { findObstacle, type Reading, readLook } from "./read-look.ts";

/** A member or a majority counts as gone after this long, so that a restart changes nothing. */
export const SILENCE_MS = 20_000;

/** What one look passes to the next. It is not stored, because a short silence is not worth a write. */
export interface LookMemory {
  /** The tick since which each address has not answered for the cluster. */
  readonly silentSince: ReadonlyMap<string, number>;
  /** The tick since which the cluster has not been seen. */
  readonly lostSince?: number | undefined;
  /** When it was last seen, in milliseconds since 1970. */
  readonly seenAt?: number | undefined;
  readonly held?: Holds | undefined;
}

export interface Observed {
  /** It is the token's own object if nothing needs to be stored. */
  readonly observation: Observation | undefined;
  readonly memory: LookMemory;
  /** What this look has found, even if the observation does not say so yet. */
  readonly outcome: State;
}

type State = Observation["state"];

const NO_MEMORY: LookMemory = { silentSince: new Map() };
const UNSEEN: Observation = { state: "silent", members: [], reached: [], down: [], foreign: [], absent: [] };

export function observe(cluster: Followed, look: Look, last = NO_MEMORY): Observed {
  const { now, tick = now } = look;
  const stored = cluster.observation;
  const candidate = findCandidate(cluster, listKnownMembers(cluster), look.answers.filter(isRunning));
  const verdict = look.sync === "any" ? "followed" : candidate && judgeCandidate(cluster, candidate, look);
  const reading = readLook(cluster, verdict === "followed" ? candidate : undefined, look);
  const { view, findings } = reading;
  const outcome = view ? "seen" : verdict === "superseded" ? verdict : findObstacle(reading);

  const silent = [...findings].filter(([, finding]) => finding !== "ours" && finding !== "locked");
  const memory: LookMemory = {
    silentSince: new Map(silent.map(([url]) => [url, last.silentSince.get(url) ?? tick])),
    lostSince: view ? undefined : (last.lostSince ?? tick),
    seenAt: view ? now : last.seenAt,
    held: look.held,
  };
  if (!view && stored?.isSynced && look.sync === undefined)
    return { observation: markStrangers(stored, findings, now), memory, outcome };

  const isSynced = look.sync === undefined ? undefined : true;
  // What one place could reach says nothing about the other.
  const old =
    stored?.isSynced === isSynced
      ? (stored ?? UNSEEN)
      : { ...UNSEEN, ...stored, reached: [], down: [], failing: undefined };
  const isLong = (since = tick): boolean => tick - since >= SILENCE_MS;
  const state = chooseState(old.state, outcome, isLong(memory.lostSince));
  // While the cluster itself may only be restarting, no silence counts against a member.
  const isSettled = view !== undefined || state !== "seen";
  const conditions = new Map<string, AddressCondition>();
  for (const [url, finding] of findings) {
    const before = recallCondition(old, reading, url);
    const counts = isImmediate(finding) || (isSettled && isLong(memory.silentSince.get(url)));
    conditions.set(url, counts ? applyFinding(before, finding) : before);
  }
  const isRejected = verdict === "rejected" || verdict === "fresh";
  const next: Observation = {
    ...old,
    ...describeCluster(reading, look),
    ...toLists(conditions),
    state,
    isSynced,
    ...(state !== "seen" && { leaderId: undefined }),
    adoptedAt: view && isAdoption(cluster, view, candidate, look) ? now : old.adoptedAt,
    offeredId: isRejected && old.seenAt !== undefined ? candidate?.clusterId : undefined,
    freshId: verdict === "fresh" ? candidate?.clusterId : view ? undefined : old.freshId,
    confirmedId: view ? undefined : old.confirmedId,
    seenAt: view ? now : (state !== old.state && memory.seenAt) || old.seenAt,
    lostAt: state !== "silent" ? undefined : old.state === "silent" ? old.lostAt : now,
  };
  return { observation: keepIfSame(stored, withPresentChoice(cluster, next, look)), memory, outcome };
}

function chooseState(old: State, outcome: State, isLongLost: boolean): State {
  if (outcome === "seen" || outcome === "superseded") return outcome;
  if (old === "seen" && !isLongLost) return old;
  // Nobody has been watching a locked cluster, so we cannot say since when it has been silent.
  return old === "superseded" || old === "locked" ? old : outcome;
}

/** Returns an address's condition before this look. */
function recallCondition(old: Observation, reading: Reading, url: string): AddressCondition {
  const { cluster, view, known, findings } = reading;
  const condition = getAddressCondition(old, url);
  const member = known.find(({ addresses }) => addresses.includes(url))?.observed;
  if (condition === "absent" && view && findings.get(url) !== "missing") return "unknown";
  // A member that is back has its client port again, even if a firewall or a certificate keeps us from asking there.
  const holder = condition === "stranger" && known.find((it) => it.observed?.endpoints?.includes(url));
  if (holder && hasReturned(old, reading, holder.addresses)) return "unknown";
  if (condition !== "unknown" || member === undefined) return condition;
  // A member that was moved has answered before, so its silence at the new address counts.
  const earlier =
    listKnownMembers(cluster).find(({ observed }) => observed?.id === member.id)?.addresses ?? [];
  const hasMoved = earlier.every((it) => !known.some(({ addresses }) => addresses.includes(it)));
  const left = hasMoved ? earlier.map((it) => getAddressCondition(old, it)) : [];
  return left.find((it) => it === "answers" || it === "down") ?? "unknown";
}

function hasReturned(old: Observation, { findings }: Reading, addresses: readonly string[]): boolean {
  const hasStayed = addresses.some((url) => getAddressCondition(old, url) === "answers");
  return !hasStayed && addresses.some((url) => findings.get(url) === "ours");
}

/** The service may be unable to reach what the owner's machine sees, so it only corrects a sync that has stopped. */
function markStrangers(stored: Observation, findings: Reading["findings"], now: number): Observation {
  const found = [...findings.keys()].filter(
    (url) => findings.get(url) === "other" && !stored.foreign.includes(url),
  );
  const isStale = now - (stored.seenAt ?? 0) > STALE_MS;
  return isStale && found.length > 0 ? { ...stored, foreign: [...stored.foreign, ...found] } : stored;
}

function isAdoption(cluster: Followed, view: Cluster, candidate: Candidate | undefined, look: Look): boolean {
  const { members = [], confirmedId } = cluster.observation ?? {};
  if (look.sync === "any" || candidate?.clusterId === confirmedId) return false;
  // `--force-new-cluster` keeps the ID. Any other cluster passes through two voters on its way from three to one.
  const hasCollapsed =
    members.filter(({ isLearner }) => !isLearner).length >= 3 && listVoters(view).length === 1;
  return hasCollapsed || (candidate?.kinship !== undefined && getFollowedId(cluster) !== undefined);
}

function describeCluster({ cluster, view, known, findings }: Reading, look: Look): Partial<Observation> {
  const findStatus = ({ endpoints = [] }: ObservedMember): MemberStatus | undefined =>
    endpoints
      .filter((url) => findings.get(url) === "ours" || findings.get(url) === "unfit")
      .map((url) => look.clients?.get(url))
      .find((answer) => answer?.type === "status");
  const members = known.flatMap(({ observed, addresses }): ObservedMember | readonly [] => {
    if (observed === undefined) return [];
    const status = findStatus(observed);
    const named = view && addresses.map((url) => look.versions?.get(url)).find((it) => it !== undefined);
    const version = status?.version ?? named ?? observed.version;
    return { ...observed, version, dbBytes: status?.dbBytes ?? observed.dbBytes };
  });
  if (view === undefined) return { members };
  const statuses = members.map(findStatus).filter((status) => status !== undefined);
  const led = statuses.filter(({ leaderId }) => leaderId !== undefined);
  // During an election, or while a member restarts, what we knew stays.
  const kept = statuses.length > 0 ? cluster.observation : undefined;
  const alarms = led[0]?.alarms ?? kept?.alarms;
  const unlisted = view.members.filter(({ id }) => !members.some((member) => member.id === formatId(id)));
  return {
    clusterId: formatId(view.clusterId),
    members,
    unlistedCount: unlisted.length || undefined,
    unlistedVoterCount: unlisted.filter(({ isLearner }) => !isLearner).length || undefined,
    leaderId: led[0]?.leaderId ?? kept?.leaderId,
    alarms: alarms?.length ? alarms.map(({ member, type }) => ({ member, type })) : undefined,
  };
}

/** Notes the scheme and the port that clients get now, so that the next change of a member cannot take them away. */
function withPresentChoice(cluster: Followed, observation: Observation, { clientPort }: Look): Observation {
  if (observation.seenAt === undefined) return observation;
  const { published } = sortObservedTargets(toPublishedCluster({ ...cluster, observation }), clientPort);
  const scheme = published.find(({ endpoints }) => endpoints.length > 0)?.endpoints[0]?.scheme;
  if (scheme === undefined) return observation;
  return { ...observation, scheme, port: selectSharedEndpoints(published, observation.port)[0]?.port };
}

function keepIfSame(stored: Observation | undefined, next: Observation): Observation | undefined {
  const old = stored ?? UNSEEN;
  const isDue = Math.abs((next.seenAt ?? 0) - (old.seenAt ?? 0)) >= SEEN_STEP_MS;
  return isDue || summarize(old) !== summarize(next) ? next : stored;
}

/** The fields whose change is worth a write. Naming them also fixes their order, which a store may have changed. */
const NOTABLE_FIELDS =
  `state isSynced clusterId unlistedCount unlistedVoterCount reached down foreign absent failing
  scheme port leaderId alarms member type adoptedAt offeredId freshId confirmedId
  members id name peerUrls clientUrls isLearner version presentPort aliasUrls endpoints hasAddressName`.split(
    /\s+/,
  );

function summarize(observation: Observation): string {
  return JSON.stringify(observation, NOTABLE_FIELDS);
}

/** Records the owner's word that the offered cluster is the token's own. The next look then follows it. */
export function confirmCluster<C extends Followed>(cluster: C, clusterId: string): C | undefined {
  const { observation } = cluster;
  if (observation?.offeredId !== clusterId) return undefined;
  return { ...cluster, observation: { ...observation, confirmedId: clusterId } };
}
