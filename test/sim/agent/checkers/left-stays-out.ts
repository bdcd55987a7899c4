/** A machine whose member has left on purpose does not join again with that disk, also after a recovery. */
import type { Cluster } from "../etcd/cluster.ts";
import type { Host } from "../host.ts";

export function checkAdmission({ world, name, volume: { data, state } }: Host, target: Cluster): void {
  if (data === undefined) return;
  const { memberId, cluster } = data;
  if (!cluster.committed.leftIds.includes(memberId) || !cluster.committed.removedIds.includes(memberId))
    return;
  const source = target.recovery?.source?.last;
  const targetKnows =
    target === cluster ||
    (source?.leftIds.includes(memberId) === true && source.removedIds.includes(memberId));
  const isKnown = state.member?.removal === "left" || (targetKnows && data.damage === undefined);
  world.check(!isKnown, "left-stays-out", `${name} joins again, although member ${memberId} has left`);
  world.reach("excused return: departure unknown");
}
