/**
 * A joining machine changes the membership only under the lock, after a fresh survey, and one member at a time. It
 * removes only dead members and stalled learners.
 */

import { SURVEY_VALID_MS } from "#agent/membership/replacement.ts";
import { getStallLimitMs } from "#agent/rules/membership/watch-learner.ts";
import { parseMinor } from "#etcd-core/cluster/check-version.ts";
import type { Cluster } from "../etcd/cluster.ts";
import type { EtcdMember } from "../etcd/etcd-member.ts";
import { type Entry, listVoters } from "../etcd/log.ts";
import type { Process } from "../process.ts";

/** The real state of the cluster at the time of a survey. */
export interface SurveyTruth {
  readonly process: Process;
  readonly atMs: number;
  readonly cluster: Cluster;
  readonly entry: Entry;
  readonly leader: EtcdMember;
  readonly running: readonly EtcdMember[];
  /** The running members that hang with open ports. */
  readonly hungIds: readonly string[];
  readonly heardAtMs: ReadonlyMap<string, number>;
  readonly quorumSinceMs: number;
  /** Nobody can take the lock while the NOSPACE alarm is raised. */
  readonly isFull: boolean;
}

export function recordSurveyTruth(process: Process, leader: EtcdMember): SurveyTruth {
  const { hosts, time } = process.world;
  const { cluster, last } = leader.data;
  const running = hosts
    .map(({ member }) => member)
    .filter((member): member is EtcdMember => member?.data.cluster === cluster && member.isActive);
  return {
    process,
    atMs: time.now,
    cluster,
    entry: last,
    leader,
    running,
    hungIds: running.filter(({ takesPart }) => !takesPart).map(({ id }) => id),
    heardAtMs: new Map(cluster.heardAtMs),
    quorumSinceMs: cluster.quorumSinceMs,
    isFull: cluster.isFull,
  };
}

/**
 * Checks the conditions that every membership change must meet.
 * @param needsLock False for a learner's promotion or removal while the NOSPACE alarm is raised.
 */
export function checkChange({ process, cluster, atMs }: SurveyTruth, needsLock = true): void {
  const { world, place } = process;
  world.check(
    cluster.lock?.holder === process || !needsLock,
    "under-the-lock",
    `${place.name} changes the members without the lock`,
  );
  world.check(
    world.time.now - atMs <= SURVEY_VALID_MS,
    "fresh-survey",
    `${place.name} changes the members after a pause`,
  );
}

/** An agent relies on a trial start for 30 seconds, and then needs a moment to make its change. */
const TRIAL_VALID_MS = 35_000;

/** Members run 3.5 or 3.6. A broken image has 3.4 or 3.7, and so has a cluster that was recovered with it. */
function checkOwnVersion({ process: { world, place }, running }: SurveyTruth): void {
  const host = world.host(place.name);
  const fits =
    running.some(({ version }) => parseMinor(version) === parseMinor(host.version)) ||
    /^3\.[56]\./.test(host.version);
  if (!fits && world.time.now - host.versionChangedAtMs < TRIAL_VALID_MS)
    return world.reach("excused version: just replaced");
  world.check(
    fits || host.has("hidesVersion"),
    "version-first",
    `${place.name} changes the members with etcd ${host.version}`,
  );
}

export function checkAddition(seen: SurveyTruth, isLearner: boolean): void {
  const { world, place } = seen.process;
  const { length } = listVoters(seen.entry);
  checkChange(seen);
  checkOwnVersion(seen);
  world.check(isLearner, "learner-first", `${place.name} raises the quorum before it runs`);
  world.check(
    length === seen.entry.members.length,
    "one-at-a-time",
    `${place.name} joins beside another learner`,
  );
  world.check(length < world.sizeMax, "never-too-many", `${place.name} joins ${length} voters`);
}

export function checkReplacement(seen: SurveyTruth, id: string): void {
  const { world, place } = seen.process;
  const member = seen.entry.members.find((each) => each.id === id);
  const makesRoom = seen.isFull && member?.isLearner === true;
  checkChange(seen, !makesRoom);
  if (!member?.isLearner) checkOwnVersion(seen);
  world.states.add(member?.isLearner ? "learner removed" : "voter replaced");
  if (makesRoom || (member?.isLearner && member.peerUrls.includes(world.host(place.name).url))) return;
  const sinceMs = seen.atMs - world.settings.replaceAfterMs;
  const isJoining = member?.isLearner === true && member.peerUrls[0] === seen.entry.record?.peerUrls[0];
  const isDown = !seen.running.some((each) => each.id === id);
  // A voter that keeps exiting may talk to the leader each time.
  const hasFailed = isDown && !member?.isLearner && (seen.cluster.servedAtMs.get(id) ?? 0) <= sinceMs;
  const isDead = (seen.heardAtMs.get(id) ?? 0) <= sinceMs || hasFailed;
  if (!member?.isLearner && seen.hungIds.includes(id)) world.states.add("hung voter replaced");
  if (isJoining && !isDead) return checkStalled(seen, id);
  world.check(isDead, "only-the-dead", `${place.name} removes member ${id}, which was not dead`);
  world.check(
    seen.quorumSinceMs <= sinceMs || place.pausedUntilMs > sinceMs,
    "with-a-quorum",
    `member ${id} was silent without a quorum`,
  );
}

function checkStalled({ process: { world, place }, cluster, atMs }: SurveyTruth, id: string): void {
  world.states.add("stalled learner removed");
  world.check(
    atMs - (cluster.addedAtMs.get(id) ?? 0) >= getStallLimitMs(world.settings.replaceAfterMs),
    "learner-has-time",
    `${place.name} removes learner ${id} too early`,
  );
}

export function checkPromotion(seen: SurveyTruth, id: string): void {
  const { world, place } = seen.process;
  const learner = seen.running.find((each) => each.id === id);
  checkChange(seen, !seen.isFull);
  world.states.add(learner?.host === place ? "promoted" : "promoted by another");
  // A peer port does not say which member answers.
  const url = seen.entry.members.find((each) => each.id === id)?.peerUrls[0];
  if (learner === undefined && seen.running.some(({ host }) => host.url === url))
    return world.reach("excused promotion: swapped address");
  world.check(learner !== undefined, "promoted-alive", `learner ${id} does not run`);
  world.check(
    seen.cluster.reachedUrls.has(url ?? ""),
    "promoted-if-reached",
    `no voter has reached learner ${id}`,
  );
  world.check(learner?.hasForeignKeys !== true, "same-keys", `learner ${id} has another cluster's keys`);
}
