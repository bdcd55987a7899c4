/** Turns what a token's owner has seen at the client ports into a look for `observe`, and limits what it may change. Pure. */
import type { SyncMemory, SyncRequest, SyncResult, SyncView } from "#discovery-api/messages/sync.ts";
import type { RunningPeer } from "#etcd-api/peers/choose-cluster.ts";
import { toNumericId } from "#etcd-api/proto/member-id.ts";
import { listCurrentMembers } from "../current-members.ts";
import { listClientTargets } from "../dns/client-targets.ts";
import { toPublishedCluster } from "../dns/dns-records.ts";
import { type Endpoint, formatEndpoint, parseEndpoints } from "../dns/endpoint.ts";
import { rejectRequest } from "../rejection.ts";
import type { Rules } from "../rule-inputs.ts";
import { listOwnClients } from "./client-entries.ts";
import { listMembers } from "./condition.ts";
import { judgeObservation } from "./judge-observation.ts";
import {
  type Followed,
  getFollowedId,
  type KnownMember,
  listAddresses,
  listKnownMembers,
} from "./known-members.ts";
import type { Look } from "./look.ts";
import type { ObservedMember } from "./observation.ts";
import { type Observed, observe } from "./observe.ts";

export interface Synced extends Omit<SyncResult, "status"> {
  /** The input object itself if nothing needs to be stored. */
  readonly state: Followed;
}

export interface SyncMoment {
  /** Milliseconds since 1970. */
  readonly now: number;
  /** Whether the service may look at this cluster itself. If not, an observation of its own is a leftover. */
  readonly isLookedAt: boolean;
}

/** @throws RefusedError less_protection. */
export function applySync(
  rules: Rules,
  cluster: Followed,
  request: SyncRequest,
  { now, isLookedAt }: SyncMoment,
): Synced {
  const stored = cluster.observation;
  const { views, memory } = request;
  const newId = request.switch_to ?? views.find((it) => it.cluster_id === stored?.confirmedId)?.cluster_id;
  const isSeenByService =
    stored?.state === "seen" &&
    !stored.isSynced &&
    judgeObservation(cluster, now, isLookedAt).state !== "unobserved";
  // The token's warning about a stranger advises the switch, also while a majority of the old cluster still answers.
  const takesStranger =
    newId !== undefined && listMembers(cluster).some(({ condition }) => condition === "stranger");
  if (isSeenByService && !takesStranger) return { state: cluster, outcome: "overruled" };

  const wantedId = newId ?? getFollowedId(cluster);
  const own = views.filter(({ cluster_id }) => cluster_id === (wantedId ?? cluster_id));
  const silentSince = new Map(memory?.silent.map(({ address, since }) => [address, since]));
  const observeViews = (chosen: readonly SyncView[]): Observed =>
    observe(
      cluster,
      {
        ...toLook(cluster, chosen, wantedId),
        sync: newId === undefined ? "own" : "any",
        now,
        clientPort: rules.clientPort,
      },
      { silentSince, lostSince: memory?.lost_since },
    );
  let observed = observeViews(newId === undefined ? views : own);
  // A new cluster on the same machines looks like a restore, and only the owner can say which of the two it is.
  if (wantedId !== undefined && observed.outcome === "seen" && observed.observation?.clusterId !== wantedId)
    observed = observeViews(own);

  // A static cluster that was founded on the same machines has our ID, so only the rule can tell that it is another one.
  const isOther =
    own.length === 0 || (wantedId !== undefined && observed.observation?.offeredId === wantedId);
  const failure = isOther && views.length > 0 ? "other-cluster" : "silent";
  const outcome = observed.outcome === "seen" ? "seen" : failure;
  // Until a sync has succeeded, a failure more likely says something about the owner's machine than about the cluster.
  if (outcome !== "seen" && (!stored?.isSynced || newId !== undefined)) return { state: cluster, outcome };
  const { observation } = observed;
  const state = observation === stored ? cluster : { ...cluster, observation };
  if (state !== cluster) checkKeepsTls(rules, cluster, state);
  return { state, outcome, memory: findOpenSilence(observed) };
}

/** Files each answer under peer addresses, as if the service had asked there. */
function toLook(
  cluster: Followed,
  views: readonly SyncView[],
  wantedId: string | undefined,
): Pick<Look, "answers" | "versions" | "locked"> {
  const listed = listCurrentMembers(cluster);
  const ownView = views.find(({ cluster_id }) => cluster_id === wantedId);
  const known = listKnownMembers(cluster, ownView && toMembers(ownView));
  const byClientUrl = new Map(
    known.flatMap((it) => listClientUrls(cluster, it).map((url) => [url, it] as const)),
  );
  // Another cluster only matters at our addresses, and comparing it with ours elsewhere would be wasted work.
  const knownAddresses = new Set(known.flatMap(({ addresses }) => addresses));
  const claims = views.flatMap((view) => {
    const members = toMembers(view);
    const isOwn = view.cluster_id === wantedId;
    const described = {
      clusterId: toNumericId(view.cluster_id),
      members: members.map((member) => ({ ...member, id: toNumericId(member.id) })),
    };
    return view.answers.flatMap(({ url, member_id, version }) => {
      const self = members.find(({ id }) => id === member_id);
      const holder = byClientUrl.get(toPlace(parseEndpoints([url])[0]));
      // A stranger may have taken only a member's client port, and a DNS token may list its member under another host.
      const isInPlace = (wantedId !== undefined && !isOwn) || holder?.name === self?.name;
      const claim = (addresses: readonly string[], rank: number) =>
        addresses
          .filter((address) => isOwn || knownAddresses.has(address))
          .map((address) => ({ url: address, cluster: described, version, rank }));
      return [
        ...claim(isInPlace ? (holder?.addresses ?? []) : [], 0),
        ...claim(listAddresses(cluster, listed, self?.peerUrls ?? []), isOwn ? 2 : 1),
      ];
    });
  });
  // Of several claims to one address, the last and highest stays.
  const best = [...new Map(claims.toSorted((a, b) => a.rank - b.rank).map((it) => [it.url, it])).values()];
  return {
    answers: best satisfies RunningPeer[],
    versions: new Map(best.flatMap(({ url, version }) => (version === undefined ? [] : [[url, version]]))),
    // A learner does not list the members at its client port, which is no silence.
    locked: known.flatMap(({ isVoter, addresses }) => (isVoter ? [] : addresses)),
  };
}

function toMembers({ members }: SyncView): ObservedMember[] {
  return members.map(({ id, name, peer_urls, client_urls, is_learner }) => ({
    id,
    name,
    peerUrls: peer_urls,
    clientUrls: client_urls,
    isLearner: is_learner,
  }));
}

/** Returns where the records send a member's clients, in the form of `toPlace`. A guessed port proves nothing. */
function listClientUrls(cluster: Followed, member: KnownMember): string[] {
  const { clientPort } = cluster.settings;
  const ports =
    clientPort === undefined ? listOwnClients(cluster, member).map(({ port }) => port) : [clientPort];
  return parseEndpoints(member.addresses).flatMap((peer) => ports.map((port) => toPlace({ ...peer, port })));
}

function toPlace(endpoint: Endpoint | undefined): string {
  return endpoint === undefined ? "" : `${endpoint.host.toLowerCase()} ${endpoint.port}`;
}

/** Returns the silences that may still turn out to be restarts, or undefined if there is none. */
function findOpenSilence({ observation, memory }: Observed): SyncMemory | undefined {
  if (observation?.state !== "seen") return undefined;
  const { reached, down, foreign } = observation;
  const silent = [...memory.silentSince]
    .filter(([url]) => reached.includes(url) && !down.includes(url) && !foreign.includes(url))
    .map(([address, since]) => ({ address, since }));
  return silent.length > 0 || memory.lostSince !== undefined
    ? { silent, lost_since: memory.lostSince }
    : undefined;
}

/** Clients that follow the records would send their passwords and data in the clear, so that needs a decision of its own. */
function checkKeepsTls({ clientPort }: Rules, before: Followed, after: Followed): void {
  const listEndpoints = (cluster: Followed): Endpoint[] =>
    listClientTargets(toPublishedCluster(cluster), clientPort).flatMap(({ endpoints }) => endpoints);
  const plain = listEndpoints(after).find(({ scheme }) => scheme === "http");
  if (plain === undefined || !listEndpoints(before).some(({ scheme }) => scheme === "https")) return;
  rejectRequest(
    "less_protection",
    `a sync never turns https into http, but clients would be sent to ${formatEndpoint(plain)}`,
    {
      advice:
        "if the members serve their clients without TLS, run `quorate token set URL --client-scheme http` first",
    },
  );
}
