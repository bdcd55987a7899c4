/** `quorate leave` and a shrink keep the quorum and the copies, remove no more than they were asked to, and cause no needless election. */
import { listVoters } from "../etcd/log.ts";
import { checkChange, type SurveyTruth } from "./member-changes-are-safe.ts";

interface Command {
  /** The target size of a shrink, or 0 for `quorate leave`. */
  readonly size: number;
  /** The cluster size that `quorate leave` must preserve. Undefined if the command is forced. */
  readonly keptSize?: number | undefined;
}

/** A member that the leader has not heard for this long holds no current copy. */
const STALE_MS = 2000;

/** Returns a function that checks each removal that one command sends. */
export function watchDeparture(
  { size, keptSize }: Command,
  urgentAtMs: number,
): (seen: SurveyTruth, id: string) => void {
  const removed = new Set<string>();
  return (seen, id) => {
    const { cluster, entry, running, leader } = seen;
    const { world } = seen.process;
    const voters = listVoters(entry);
    checkChange(seen);
    if (!voters.some((each) => each.id === id)) return;
    const remaining = voters.filter(
      (voter) =>
        voter.id !== id && running.some((each) => each.id === voter.id) && !seen.hungIds.includes(voter.id),
    ).length;
    const isUrgent = world.time.now >= urgentAtMs;
    const isJoining = entry.members.some(
      ({ isLearner, peerUrls }) => isLearner && peerUrls[0] === entry.record?.peerUrls[0],
    );
    world.check(size > 0 || removed.add(id).size === 1, "leaves-once", "one command removes two members");
    world.check(
      cluster.committed.leftIds.includes(id),
      "left-stays-out",
      `the machine of member ${id} cannot tell that it has left`,
    );
    world.check(
      remaining > (voters.length - 1) / 2,
      "keeps-the-quorum",
      `${remaining} of ${voters.length - 1} voters run`,
    );
    // If the leader's counters cannot be read, the command cannot tell a member that it does not reach from a dead one.
    const isHidden =
      leader.host.has("unreadable") &&
      !world.network.hasRoute(
        seen.process.place,
        running.find((each) => each.id === id)?.host ?? leader.host,
        "member",
      );
    const isCopy = (seen.heardAtMs.get(id) ?? 0) > seen.atMs - STALE_MS && !isHidden;
    world.check(
      keptSize === undefined || !isCopy || remaining >= Math.max(keptSize, voters.length) - 1,
      "keeps-the-copies",
      `member ${id} leaves ${remaining} running voters of a cluster for ${keptSize}`,
    );
    world.check(voters.length > size, "not-below-the-size", `only ${voters.length} members vote`);
    world.check(isUrgent || leader.id !== id, "no-election", `member ${id} still leads`);
    world.check(isUrgent || !isJoining, "one-at-a-time", `member ${id} leaves while another joins`);
  };
}
