/** The rules for the rejected registrations that a token keeps. Pure. */
import { formatProblem, type RefusedError } from "#lib/errors.ts";
import { truncate } from "#lib/truncate.ts";
import {
  type FoundingCluster,
  listRegisteredVoters,
  type RefusedRegistration,
  type TokenCluster,
} from "../cluster.ts";
import { getObservedCondition } from "../follow/condition.ts";
import { listKnownMembers } from "../follow/known-members.ts";
import type { RegisterRequest } from "../requests.ts";
import { getSignedMessages } from "../signed/stored-messages.ts";
import { NAME_LENGTH_MAX } from "./member-value.ts";

/** A rejected registration counts as a problem for a week. Otherwise one wiped member would mark its token for years. */
const REFUSAL_OPEN_MS = 7 * 86_400_000;
/** The number of refusals that a token keeps. Another refusal replaces the oldest. */
const PER_TOKEN_MAX = 10;
/** Longer reasons are cut and lose their advice, because a reason can quote the request. */
const REASON_LENGTH_MAX = 1000;
/** A member that restarts in a loop updates the time of its refusal only this often. */
const REPEAT_INTERVAL_MS = 60_000;

type Refusals = readonly RefusedRegistration[];

/**
 * Builds the record of a refusal. It shortens the name and the reason, and replaces their control characters.
 * @param time Milliseconds since 1970.
 */
export function toRefusedRegistration(
  { value, from }: RegisterRequest,
  { code, problem, advice, message }: RefusedError,
  time: number,
): RefusedRegistration {
  return {
    time,
    name: sanitize(value.slice(0, Math.max(0, value.indexOf("="))), NAME_LENGTH_MAX),
    peerUrl: sanitize(/=([^,]*)/.exec(value)?.[1] ?? "", NAME_LENGTH_MAX),
    address: from,
    reason: sanitize(problem, REASON_LENGTH_MAX),
    ...(advice !== undefined &&
      message.length <= REASON_LENGTH_MAX && { advice: sanitize(advice, REASON_LENGTH_MAX) }),
    code,
  };
}

/** Returns the error message that the member received. */
export function formatRefusal({ reason, advice }: RefusedRegistration): string {
  return formatProblem({ problem: reason, advice });
}

/**
 * Adds a refusal to the list. A repeated refusal replaces its earlier copy. Returns the list itself if there is nothing
 * to store.
 */
export function withRefusal(list: Refusals, refusal: RefusedRegistration): Refusals {
  const own = list.filter((other) => isSameMember(other, refusal));
  const copy = own.find(({ reason }) => reason === refusal.reason);
  if (copy !== undefined && copy === own.at(-1) && refusal.time - copy.time < REPEAT_INTERVAL_MS) return list;
  return [...list.filter((other) => other !== copy), refusal]
    .toSorted((a, b) => a.time - b.time)
    .slice(-PER_TOKEN_MAX);
}

/**
 * Returns each member's latest refusal, newest first. It omits a refusal if the member has registered or been repaired since, or if the
 * cluster has since completed or reported, or if it is over a week old.
 * @param now Milliseconds since 1970.
 */
export function listOpenRefusals(cluster: TokenCluster, now: number): Refusals {
  if (cluster.kind === "dns" || cluster.refusals === undefined) return [];
  const { refusals, size } = cluster;
  const voters = listRegisteredVoters(cluster);
  const completedAt =
    voters.length === size ? Math.max(...voters.map(({ registeredAt }) => registeredAt)) : 0;
  return refusals
    .filter(({ time }) => now - time <= REFUSAL_OPEN_MS)
    .filter(({ time }) => time >= (getSignedMessages(cluster)?.reportedAt ?? completedAt))
    .filter((refusal) => refusal === refusals.findLast((other) => isSameMember(other, refusal)))
    .filter((refusal) => !hasRegisteredSince(cluster, refusal) && !wasRepairedSince(cluster, refusal))
    .toReversed();
}

/** The advice may have been to change the name or the peer URL. A member that had etcd's defaults changes both. */
function hasRegisteredSince(
  { members }: FoundingCluster,
  { name, peerUrl, address, time, code }: RefusedRegistration,
): boolean {
  const hadDefaults = code === "loopback_url" || code === "defaulted_url";
  return members.some(
    (it) =>
      it.registeredAt > time &&
      (it.name === name || it.peerUrls[0] === peerUrl || (hadDefaults && it.from === address)),
  );
}

/** A founder that a complete token has rejected never registers again. It is started without discovery, or replaced. */
function wasRepairedSince(cluster: FoundingCluster, { name, peerUrl, time }: RefusedRegistration): boolean {
  if (cluster.kind !== "open" || (cluster.observation?.seenAt ?? 0) <= time) return false;
  const founder = listRegisteredVoters(cluster).find((it) => it.name === name || it.peerUrls[0] === peerUrl);
  if (founder === undefined) return false;
  const known = listKnownMembers(cluster).find(({ observed }) => observed?.id === founder.id);
  return known === undefined || getObservedCondition(cluster.observation, known) === "answers";
}

function isSameMember(a: RefusedRegistration, b: RefusedRegistration): boolean {
  return a.name === b.name && a.address === b.address;
}

/** Replaces control characters, because rejected input has not been validated, and tools print it to terminals. */
function sanitize(text: string, lengthMax: number): string {
  return truncate(text, lengthMax).replaceAll(/\p{C}/gu, "\uFFFD");
}
