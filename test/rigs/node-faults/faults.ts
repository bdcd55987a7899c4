/** Injects a seeded sequence of faults into a cluster. */
import type { Cluster, ClusterMember } from "#test/support/lab/cluster.ts";
import type { CutKind } from "#test/support/lab/peer-links.ts";
import {
  aimAt,
  createFault,
  type Fault,
  freeze,
  injectFaults,
  type Server,
  stop,
} from "#test/support/lab/rig/faults.ts";
import { pause } from "#test/support/lab/rig/time.ts";
import { createSeededRandom, type Random } from "#test/support/random.ts";

/** The duration of a fault and of the pause after it, in milliseconds. */
const FAULT_MS = [200, 2500] as const;
const PEACE_MS = [100, 1500] as const;

export interface FaultReport {
  readonly operations: number;
  /** The number of operations with an unknown outcome. */
  readonly unheard: number;
}

/** Runs until the signal aborts, and leaves no fault in effect. Returns the faults. */
export function disturbCluster(cluster: Cluster, seed: number, signal: AbortSignal): Promise<Fault[]> {
  const random = createSeededRandom(seed);
  const faults = listFaults(cluster, random);
  const pauseBetween = (low: number, high: number): Promise<void> =>
    pause(low + random.below(high - low), signal);
  function* drawFaults(): Generator<Fault> {
    while (!signal.aborted) yield random.pick(faults);
  }
  return injectFaults(drawFaults(), {
    hold: () => pauseBetween(...FAULT_MS),
    rest: () => pauseBetween(...PEACE_MS),
  });
}

function listFaults(cluster: Cluster, random: Random): Fault[] {
  const { links } = cluster;
  const toServer = (member: ClusterMember): Server => ({ ...member, restart: () => cluster.restart(member) });
  const pickMember = (): Server => toServer(random.pick(cluster.members));
  const findLeader = async (): Promise<Server> => toServer(await cluster.leader());
  const cut = ({ name }: Server, others: readonly { name: string }[], kind: CutKind): Fault => {
    const cause = (): void => {
      for (const other of others) if (other.name !== name) links.cut(name, other.name, kind);
    };
    return createFault(`cut ${name}`, cause, () => links.heal());
  };
  return [
    aimAt("kill", pickMember, (victim) => stop("SIGKILL", victim)),
    aimAt("kill the leader", findLeader, (leader) => stop("SIGKILL", leader)),
    aimAt("kill all", pickMember, () => repairAtOnce(stop("SIGKILL", ...cluster.members.map(toServer)))),
    aimAt("end", pickMember, (victim) => repairAtOnce(stop("SIGTERM", victim))),
    aimAt("stop", pickMember, freeze),
    aimAt("stop the leader", findLeader, freeze),
    aimAt("isolate", pickMember, (victim) => cut(victim, cluster.members, "broken")),
    aimAt("isolate the leader", findLeader, (leader) => cut(leader, cluster.members, "broken")),
    aimAt("silence", pickMember, (victim) => cut(victim, cluster.members, "silent")),
    aimAt("cut one wire", pickMember, (victim) => cut(victim, [pickMember()], "broken")),
  ];
}

function repairAtOnce(fault: Fault): Fault {
  return { name: fault.name, during: () => fault.during(() => Promise.resolve()) };
}
