/**
 * An agent stops or holds back a voter with intact data only for a real reason. A message at the service is never such
 * a reason.
 */
import type { EtcdMember } from "../etcd/etcd-member.ts";
import { listVoters } from "../etcd/log.ts";
import type { Host } from "../host.ts";
import { getVersionLead } from "./agent-stays.ts";

const NAME = "no-report-stops";
/**
 * How long an agent may take to start its member. A member at a new address may wait half a minute for the lock, and
 * its agent may crash meanwhile.
 */
const START_MS = 75_000;

export function checkKill({ host, data, killDueAtMs, isShuttingDown }: EtcdMember): void {
  const { world } = host;
  if (world.isReplaced(data.cluster) && host.volume.state.attempts.length === 0)
    world.states.add("member fenced");
  // An abort counts only once it is durable.
  const isFrozen = host.syncedState?.attempts.some(({ id }) => world.recoveries.has(id));
  world.check(
    mayBeDown(host) || isFrozen || isShuttingDown || killDueAtMs === world.time.now,
    NAME,
    `${host.name} stops its member without a reason`,
  );
}

export function checkNotHeldBack(host: Host): void {
  const { world } = host;
  const { now } = world.time;
  if (
    host.member !== undefined ||
    !host.isOn ||
    host.conditions.size > 0 ||
    host.volume.data?.crashesEtcd ||
    ![0, 1].includes(getVersionLead(host)) ||
    now < host.pausedUntilMs ||
    mayBeDown(host)
  )
    host.excusedAtMs = now;
  else world.check(now - host.excusedAtMs < START_MS, NAME, `${host.name} does not start its member`);
}

function mayBeDown({ world, volume: { data, state, hasTwin }, member }: Host): boolean {
  if (data === undefined || data.damage !== undefined || hasTwin || world.isReplaced(data.cluster))
    return true;
  if (state.attempts.some(({ id }) => world.recoveries.has(id))) return true;
  if (!listVoters(data.cluster.committed).some(({ id }) => id === data.memberId)) return true;
  // After a split, the cluster that still serves may call on a member whose own cluster has lost its leader, and stop
  // it.
  return (
    member?.leader === undefined &&
    world.clusters.some((other) => other !== data.cluster && other.quorumAtMs > data.cluster.quorumAtMs)
  );
}
