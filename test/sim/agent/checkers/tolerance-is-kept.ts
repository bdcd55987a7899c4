/**
 * Healing never lowers the number of further failures that a cluster can survive. A voter counts for as long as its vote
 * does, even if it serves nothing, and it does not count just because its ports answer.
 */
import { listVoters } from "../etcd/log.ts";
import type { SurveyTruth } from "./member-changes-are-safe.ts";

/** A machine cannot know of a hang that began less than a pause between two surveys ago. */
const UNNOTICED_MS = 2000;

export function checkToleranceAfterRemoval(seen: SurveyTruth, id: string): void {
  const before = listVoters(seen.entry).map((voter) => voter.id);
  const after = before.filter((each) => each !== id);
  checkTolerance(seen, before, after, `removes member ${id}`);
}

export function checkToleranceAfterPromotion(seen: SurveyTruth, id: string): void {
  const { leader, running, process } = seen;
  // `checkPromotion` deals with a learner that does not run.
  if (!running.some((each) => each.id === id)) return;
  if (!isVoting(seen, id) && (leader.host.has("unreadable") || !leader.serves))
    return process.world.reach("excused promotion: no counters");
  const before = listVoters(seen.entry).map((voter) => voter.id);
  checkTolerance(seen, before, [...before, id], `promotes learner ${id}`);
}

function checkTolerance(
  seen: SurveyTruth,
  before: readonly string[],
  after: readonly string[],
  change: string,
): void {
  const { world, place } = seen.process;
  const countSpareVotes = (voters: readonly string[]): number =>
    voters.filter((id) => isVoting(seen, id)).length - (Math.floor(voters.length / 2) + 1);
  world.check(
    countSpareVotes(after) >= countSpareVotes(before),
    "tolerance-is-kept",
    `${place.name} ${change}, so the cluster survives ${countSpareVotes(after)} more failures instead of ${countSpareVotes(before)}`,
  );
}

function isVoting({ running, heardAtMs, atMs }: SurveyTruth, id: string): boolean {
  return running.some((each) => each.id === id) && atMs - (heardAtMs.get(id) ?? 0) <= UNNOTICED_MS;
}
