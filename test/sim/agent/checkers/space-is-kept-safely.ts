/**
 * The agents defragment one follower of a healthy cluster at a time, keep the history that was configured, and disarm
 * the NOSPACE alarm only when there is room.
 */
import type { EtcdMember } from "../etcd/etcd-member.ts";
import type { Entry } from "../etcd/log.ts";
import { listVoters } from "../etcd/log.ts";

export const RETENTION_MS = 10_000;
/** The statuses that an agent has collected are at most this old when it acts on them, unless the agent was paused. */
const ANSWER_AGE_MS = 15_000;

export function checkCompaction({ host }: EtcdMember, kept: Entry): void {
  const { world } = host;
  world.check(
    world.time.now - kept.writtenAtMs >= RETENTION_MS,
    "retention-is-kept",
    `${host.name} compacts up to a write that is ${world.time.now - kept.writtenAtMs} ms old`,
  );
}

export function checkDefragmentation(member: EtcdMember): void {
  const { host, data } = member;
  const { world, name } = host;
  const { cluster, applied } = data;
  // Two copies of a disk answer for the same member.
  if (cluster.hasRunCopy) return;
  const sinceMs = world.time.now - ANSWER_AGE_MS;
  const wasFull = cluster.isFull || cluster.disarmedAtMs > sinceMs;
  for (const { member: other } of world.hosts) {
    if (other?.data.cluster !== cluster || !other.isDefragmenting) continue;
    // While the database is full, a member that hangs or cannot be reached is not waited for.
    const isLost = other.host.has("hangs") || !world.network.hasRoute(host, other.host, "member");
    const isHidden = wasFull && isLost;
    world.check(isHidden, "one-defragmentation", `${name} and ${other.host.name} pause together`);
  }
  world.check(
    !member.isLeader || listVoters(applied).length === 1,
    "leader-hands-over",
    `${name} pauses while it leads`,
  );
  if (wasFull || host.pausedUntilMs > sinceMs) return;
  for (const { id } of applied.members)
    world.check(
      (cluster.heardAtMs.get(id) ?? 0) >= sinceMs,
      "only-while-healthy",
      `${name} pauses while member ${id} is down`,
    );
}

export function checkDisarm({ host, data }: EtcdMember): void {
  const { world, name } = host;
  world.check(
    data.dbBytes < (world.settings.quotaBytes ?? 0),
    "disarms-with-room",
    `${name} disarms the alarm with ${data.dbBytes} bytes`,
  );
}

/** @param hasJustReplayed Whether the member was added to a running cluster, and its file has grown by replaying the log. */
export function checkAlarm({ host }: EtcdMember, hasJustReplayed: boolean): void {
  host.world.check(
    !hasJustReplayed,
    "newcomer-raises-no-alarm",
    `${host.name} fills up as it replays the log`,
  );
}
