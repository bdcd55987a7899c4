/** Reads a look: which list the token believes, and what was found at each address of those members. Pure. */
import { type Cluster, isRunning, sharesMajority } from "#etcd-api/peers/choose-cluster.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { isMajority } from "#lib/quorum.ts";
import { type Finding, getAddressCondition } from "./address-condition.ts";
import { type Candidate, findBelieved, isOwn, MEMBERS_MAX } from "./choose-view.ts";
import { describeMembers } from "./describe-members.ts";
import { type Followed, getFollowedId, type KnownMember, listKnownMembers } from "./known-members.ts";
import type { ClientAnswer, Look } from "./look.ts";

interface Subject {
  readonly cluster: Followed;
  /** The list that the token believes after this look, if there is one. */
  readonly view: Cluster | undefined;
  readonly known: readonly KnownMember[];
}

/** The members that a look is about, and what it has found at their addresses. */
export interface Reading extends Subject {
  readonly findings: ReadonlyMap<string, Finding>;
}

/**
 * Reads the look with the list that the cluster's majority gives. Where no majority answers, a member with a leader proves
 * that one is running, so its list will do. A majority without a leader proves nothing.
 */
export function readLook(cluster: Followed, candidate: Candidate | undefined, look: Look): Reading {
  const readWith = (view: Cluster | undefined): Reading => {
    const subject = { cluster, view, known: describeMembers(cluster, view, look) };
    return { ...subject, findings: readFindings(subject, look) };
  };
  const answers = look.sync === "any" ? look.answers.filter(isRunning) : (candidate?.answers ?? []);
  const believed = findBelieved(cluster, answers);
  if (believed !== undefined) {
    const reading = readWith(believed);
    return lacksLeader(reading, look) ? readWith(undefined) : reading;
  }
  const mayShowLeader = candidate?.kinship === undefined && (look.clients ?? look.sync) !== undefined;
  for (const { url, cluster: view } of mayShowLeader ? answers : []) {
    if (view.members.length > MEMBERS_MAX) continue;
    const reading = readWith(view);
    // A sync only gets a list from a member that has just served it a linearizable read.
    if (reading.known.some((it) => it.addresses.includes(url) && (look.sync || serves(it, reading))))
      return reading;
  }
  return readWith(undefined);
}

function serves({ observed }: KnownMember, { findings }: Reading): boolean {
  return (observed?.endpoints ?? []).some((url) => findings.get(url) === "ours");
}

/** Whether no voter serves, and so many are known not to that the others are no majority. */
function lacksLeader(reading: Reading, { clients }: Look): boolean {
  const { cluster, known, findings } = reading;
  // A member that restarts without a majority accepts connections, but does not answer them.
  const isUnfit = (url: string): boolean =>
    findings.get(url) === "unfit" ||
    (clients?.get(url)?.type === "mute" && getAddressCondition(cluster.observation, url) !== "unknown");
  const voters = known.filter(({ isVoter, observed }) => isVoter && observed !== undefined);
  const unfit = voters.filter(({ observed }) => observed?.endpoints?.some(isUnfit));
  const isBlocked = unfit.length > 0 && !isMajority(voters.length - unfit.length, voters.length);
  return isBlocked && !voters.some((member) => serves(member, reading));
}

/** Says why no list is believed: the cluster runs but hides its list, or it may really have lost its majority. */
export function findObstacle(reading: Reading): "locked" | "silent" {
  const voters = reading.known.filter(({ isVoter }) => isVoter);
  const count = (...wanted: Finding[]): number =>
    voters.filter(({ addresses }) =>
      addresses.some((url) => wanted.some((it) => it === reading.findings.get(url))),
    ).length;
  const isLocked = count("locked") > 0 && isMajority(count("locked", "ours"), voters.length);
  return isLocked || voters.some((member) => serves(member, reading)) ? "locked" : "silent";
}

function readFindings(subject: Subject, look: Look): ReadonlyMap<string, Finding> {
  const { cluster, view, known } = subject;
  const ownId = view ? formatId(view.clusterId) : getFollowedId(cluster);
  const getAnswers = ({ observed }: KnownMember): (ClientAnswer | undefined)[] =>
    (observed?.endpoints ?? []).map((url) => findAnswer(look, url, ownId));
  const types = new Set(known.flatMap(getAnswers).map((answer) => answer?.type));
  const others = {
    answer: types.has("status") || types.has("health"),
    accept: types.has("status") || types.has("health") || types.has("mute"),
  };
  // If the cluster has members that we could not match, a listed one may be among them under another name and URL.
  const isFullyMatched = view?.members.length === known.filter(({ observed }) => observed).length;

  const findings = new Map<string, Finding>();
  for (const member of known) {
    const clients = getAnswers(member);
    const isClosed = clients.length > 0 && clients.every((answer) => answer?.type === "refused");
    const peers = member.addresses.map((url): Finding => {
      const finding = ownId === undefined ? undefined : readPeer(subject, look, url);
      // A member that was removed while it was cut off keeps running, and still answers with our ID.
      if (finding !== "other" && member.observed === undefined && isFullyMatched) return "missing";
      if (finding !== undefined) return finding;
      if (look.locked?.includes(url)) return "locked";
      if (look.unasked?.includes(url)) return "unclear";
      return isClosed && look.refused?.includes(url) ? "closed" : "silent";
    });
    for (const [at, url] of (member.observed?.endpoints ?? []).entries()) {
      const canVouch = mayVouch(cluster, member, peers, url);
      findings.set(
        url,
        readClient(clients[at], { ownId, canVouch, isForeign: peers.includes("other"), others }),
      );
    }
    for (const [at, url] of member.addresses.entries()) findings.set(url, peers[at] ?? "unclear");
  }
  return findings;
}

/** A look also asks the endpoints of a cluster that may be a restore. If that has our port, its scheme does not matter. */
function findAnswer({ clients }: Look, url: string, ownId: string | undefined): ClientAnswer | undefined {
  const other = clients?.get(url.replace(/^https?/, (scheme) => (scheme === "http" ? "https" : "http")));
  return other?.type === "status" && other.clusterId !== ownId ? other : clients?.get(url);
}

function readPeer({ cluster, view }: Subject, look: Look, url: string): "ours" | "other" | undefined {
  const answer = look.answers.find((each) => each.url === url);
  if (answer === undefined || !isRunning(answer)) return undefined;
  const isOurs = view
    ? answer.cluster.clusterId === view.clusterId && sharesMajority(view, answer.cluster)
    : isOwn(cluster, listKnownMembers(cluster), answer);
  if (!isOurs) return "other";
  // A removed member can still start from its old disk, and only the cluster's list can take it back.
  return view || getAddressCondition(cluster.observation, url) !== "absent" ? "ours" : undefined;
}

/**
 * The health check names no cluster, so it only counts while the peer port is ours. If another cluster has had only the
 * client port, it may still have it, until our member has been away and has come back.
 */
function mayVouch(
  { observation }: Followed,
  member: KnownMember,
  peers: readonly Finding[],
  url: string,
): boolean {
  const hasStayed = member.addresses.some((it) => getAddressCondition(observation, it) === "answers");
  // A peer port that demands a certificate does not say whose it is.
  if (getAddressCondition(observation, url) === "stranger") return !hasStayed && peers.includes("ours");
  return peers.includes("ours") || peers.includes("locked");
}

interface ClientContext {
  readonly ownId: string | undefined;
  readonly canVouch: boolean;
  /** Whether the peer port has shown another cluster, which may even have our ID. */
  readonly isForeign: boolean;
  /** What the client ports of the whole cluster do. If all of them treat us alike, that is probably a firewall. */
  readonly others: { readonly answer: boolean; readonly accept: boolean };
}

function readClient(answer: ClientAnswer | undefined, context: ClientContext): Finding {
  const { ownId, canVouch, isForeign, others } = context;
  if (isForeign) return "unclear";
  if (answer?.type === "status") {
    if (answer.clusterId !== ownId) return "other";
    return answer.leaderId === undefined ? "unfit" : "ours";
  }
  if (answer?.type === "health" && canVouch) return answer.hasLeader ? "ours" : "unfit";
  if (answer?.type === "mute") return others.answer ? "unfit" : "refused";
  return answer?.type === "refused" && others.accept ? "refused" : "unclear";
}
