/** Models an operator who acts on the codes of `quorate status`, and on nothing else. */
import type { ClusterVerdict } from "#agent/rules/health/assess-cluster.ts";
import type { HealthCode } from "#discovery-api/health/finding.ts";
import type { Condition } from "./host.ts";
import type { World } from "./world.ts";

/** The faults that the operator repairs on a machine by following the advice of each code. */
const REPAIRS: Partial<Record<HealthCode, readonly Condition[]>> = {
  member_failed: ["crashLoop"],
  spare_failed: ["crashLoop"],
  member_stuck: ["hangs", "onlyVotes"],
  member_cut_off: ["hangs", "onlyVotes"],
  no_quorum: ["hangs", "onlyVotes"],
  member_removed: ["hangs", "onlyVotes"],
  other_cluster: ["hangs", "onlyVotes"],
  not_formed: ["hangs", "onlyVotes"],
  vacancy: ["hangs", "onlyVotes"],
};

/** Makes some running members sick, or all of them. Nothing but the operator ends that. */
export function leaveMembersSick({ hosts, random }: World): void {
  const condition = random.pick(["crashLoop", "hangs", "onlyVotes"] as const);
  const permille = random.pick([300, 600, 1000]);
  for (const host of hosts.filter(({ member }) => member?.serves && random.chance(permille))) {
    host.note(`stays sick: ${condition}`);
    host.conditions.add(condition);
    if (condition === "crashLoop") host.member?.exit(2);
  }
}

/** Repairs and restarts the machines that the findings name. Returns whether there was one. */
export function followStatus(world: World, { findings }: ClusterVerdict): boolean {
  let hasRepaired = false;
  for (const { code, machines } of findings) {
    // A machine with its own `repair` stands for one that the operator cannot mend.
    for (const host of world.hosts.filter(({ name, repair }) => machines.includes(name) && !repair)) {
      const found = (REPAIRS[code] ?? []).filter((condition) => host.conditions.delete(condition));
      if (found.length === 0) continue;
      host.powerOff().powerOn().note(`is repaired because of ${code}`);
      world.reach("repaired as advised");
      hasRepaired = true;
    }
  }
  return hasRepaired;
}

/** Whether the status leads an operator to a recovery: by its advice, or because no machine answers at all. */
export function suggestsRecovery({ state, findings }: ClusterVerdict): boolean {
  const pattern = /quorate (?:recover|restore|docs cluster\/lost-quorum)/;
  return state === "unreachable" || findings.some(({ advice }) => pattern.test(advice));
}
