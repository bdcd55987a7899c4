/** The calls with which an agent makes room in its simulated member. */
import type { Maintenance } from "#agent/upkeep/space-keeper.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { checkCompaction, checkDefragmentation, checkDisarm } from "../checkers/space-is-kept-safely.ts";
import type { Host } from "../host.ts";
import type { Process } from "../process.ts";
import type { EtcdMember } from "./etcd-member.ts";
import { findEntry } from "./log.ts";

export function openMaintenance(host: Host, process: Process, signal: AbortSignal): Maintenance {
  const { world, member: own } = host;
  const call = async (apply: (member: EtcdMember, leader: EtcdMember) => unknown): Promise<void> => {
    await process.sleep(world.random.between(1, 30), signal);
    const leader = own?.isActive ? own.leader : undefined;
    if (own === undefined || !leader?.confirm())
      throw new EnvironmentError("cluster_unavailable", "no leader");
    apply(own, leader);
  };
  return {
    compact: (compactRevision) =>
      call((member, leader) => {
        const { last } = leader.data;
        const kept = findEntry(last, ({ revision }) => revision <= compactRevision);
        if (kept === undefined || compactRevision <= last.compactRevision) return;
        checkCompaction(member, kept);
        if (leader.propose({ compactRevision, compactedBytes: kept.writtenBytes }))
          world.states.add("compacted");
      }),
    async defragment() {
      if (own === undefined) return;
      checkDefragmentation(own);
      own.isDefragmenting = true;
      const tookMs = world.random.between(100, 3000);
      process.after(tookMs, () => {
        if (!own.isActive) return;
        own.isDefragmenting = false;
        own.data.dbBytes = own.dbInUseBytes;
        world.states.add(own.data.cluster.isFull ? "defragmented while full" : "defragmented");
      });
      if (world.shouldInject("lostResponse", 200)) throw new EnvironmentError("unavailable", "no response");
      await process.sleep(tookMs + 1, signal);
    },
    moveLeader: (id) =>
      call(({ data }) => {
        const target = world.hosts.find(
          ({ member }) => member?.data.cluster === data.cluster && member.id === id,
        );
        if (target?.member?.isActive) target.member.campaign(true);
        world.states.add("leader moved for a defragmentation");
      }),
    disarm: (id) =>
      call((member) => {
        const { cluster } = member.data;
        checkDisarm(member);
        cluster.alarms = cluster.alarms.filter((alarm) => alarm.member !== id);
        cluster.disarmedAtMs = world.time.now;
        world.states.add("alarm disarmed");
      }),
  };
}
