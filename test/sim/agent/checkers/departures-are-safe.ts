/** `quorate leave` and a shrink keep the quorum, remove no more than they were asked to, and cause no needless election. */
import { listVoters } from "../etcd/log.ts";
import { checkChange, type Sighting } from "./member-changes-are-safe.ts";

/** @param size The size of a shrink, or 0 for `quorate leave`. @returns the check of each removal that one command sends. */
export function watchDeparture(size: number, urgentAtMs: number): (seen: Sighting, id: string) => void {
  const removed = new Set<string>();
  return (seen, id) => {
    const { cluster, entry, running, leader } = seen;
    const { world } = seen.process;
    const voters = listVoters(entry);
    checkChange(seen);
    if (!voters.some((each) => each.id === id)) return;
    const remaining = voters.filter(
      (voter) => voter.id !== id && running.some((each) => each.id === voter.id),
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
    world.check(voters.length > size, "not-below-the-size", `only ${voters.length} members vote`);
    world.check(isUrgent || leader.id !== id, "no-election", `member ${id} still leads`);
    world.check(isUrgent || !isJoining, "one-at-a-time", `member ${id} leaves while another joins`);
  };
}
