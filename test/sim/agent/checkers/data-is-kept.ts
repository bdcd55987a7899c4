/**
 * Data is moved aside only after the machine has been admitted or a recovery has committed, and the data of a committed
 * recovery is never deleted.
 */
import type { Data } from "../etcd/cluster.ts";
import { listVoters } from "../etcd/log.ts";
import type { Host } from "../host.ts";

const NAME = "data-is-kept";

export function checkMoveAside({ world, name, member, admittedTo, volume: { data } }: Host): void {
  world.states.add("moved aside");
  world.check(
    admittedTo !== undefined && member === undefined,
    NAME,
    `${name} moves its data aside before a cluster has admitted it`,
  );
  if (data === undefined || data.damage !== undefined || data.isCopy || data.cluster !== admittedTo) return;
  const isVoter = listVoters(data.cluster.committed).some(({ id }) => id === data.memberId);
  world.check(!isVoter, NAME, `${name} moves the data of voter ${data.memberId} aside`);
}

export function checkInstall({ world, name, member }: Host, staged: Data): void {
  world.check(
    world.clusters.includes(staged.cluster) && member === undefined,
    NAME,
    `${name} installs a cluster that has not committed, or under a running member`,
  );
}

export function checkDiscard({ world, name, volume }: Host): void {
  world.check(volume.state.founding !== "install", NAME, `${name} deletes the data of a commit`);
}
