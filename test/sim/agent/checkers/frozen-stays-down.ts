/**
 * A member whose disk has recorded an attempt never starts again if that attempt commits. A copy of a disk never starts
 * if it can be recognised as a copy.
 */
import { isReplaced } from "#agent/rules/lineage.ts";
import type { Host } from "../host.ts";

export function checkStart({ world, name, volume, member }: Host, isNew: boolean): void {
  const { data, state } = volume;
  world.check(
    member === undefined && isNew === (data === undefined),
    "data-is-kept",
    `${name} starts a member with the wrong data`,
  );
  world.check(state.founding !== "install", "data-is-kept", `${name} starts during an installation`);
  if (data === undefined) return;
  const isFrozen = world.clusters.some(({ recovery }) => recovery?.frozen.get(volume)?.data === data);
  world.check(
    !isFrozen && !isReplaced(state.lineage, data.cluster.id),
    "frozen-stays-down",
    `${name} starts a member of the replaced cluster ${data.cluster.id}`,
  );
}
