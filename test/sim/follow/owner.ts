/** The token's owner, who repairs the cluster, keeps a DNS token's list, and helps the token where the manual says so. */
import { formatId } from "#etcd-api/proto/member-id.ts";
import { findMember, getMemberMachine } from "./etcd.ts";
import type { Evidence } from "./evidence.ts";
import { listVoterMachines, restore } from "./faults.ts";
import type { World } from "./world.ts";

/**
 * Takes another cluster for the token's own, if that is what the token must or may do. The run then goes on with that
 * cluster, so that it still checks something.
 */
export function acceptLookalike(world: World, evidence: Evidence): void {
  const { machines, service, states } = world;
  for (const cluster of new Set(machines.processes.values().map((process) => process.cluster))) {
    const likeness = cluster === world.own ? undefined : evidence.findLikeness(cluster);
    if (likeness === undefined) continue;
    const isRebuild = evidence.isRebuild(cluster);
    if (!isRebuild && service.status.clusterId !== formatId(cluster.id) && !evidence.hasKnownId(cluster))
      continue;
    states.add(isRebuild ? "rebuilds followed" : `undecidable: ${likeness}`);
    world.note(`the cluster ${formatId(cluster.id)} counts as the token's own: ${likeness}`);
    machines.wipe(world.own);
    world.own = cluster;
    evidence.noteAccepted();
  }
}

/** Replaces what other clusters have taken, and restores the cluster if that was its majority. */
export function repairCluster(world: World): void {
  const { machines, own } = world;
  const lost = own.members.filter(({ id }) => !machines.list(own).some((process) => process.id === id));
  if (lost.length === 0) return;
  if (machines.hasQuorum(own)) own.members = own.members.filter((member) => !lost.includes(member));
  else restore(world, listVoterMachines(own));
  world.note(
    `the owner ${world.own === own ? "removes lost members" : `restores as ${formatId(world.own.id)}`}`,
  );
  machines.settle();
}

export function updateList(world: World): void {
  if (world.kind !== "dns") return;
  const wanted = new Set(world.own.members.map(getMemberMachine));
  const changed = [...wanted.difference(world.listed), ...world.listed.difference(wanted)];
  for (const machine of changed) world.setListed(machine, wanted.has(machine));
  if (changed.length > 0) world.note(`the owner lists ${[...wanted].join()}`);
}

/** Says which cluster is the token's, but only where no observer could know that. */
export function helpToken(world: World, evidence: Evidence): void {
  const { machines, own, service, states } = world;
  const doubt = evidence.findIdentityDoubt();
  const members = machines.list(own).filter(findMember);
  const isReady =
    members.length === own.members.length &&
    members.every((it) => it.hasLeader && evidence.answersAtPeerPort(it));
  if (doubt === undefined || !isReady || evidence.findOutage() !== undefined) return;
  updateList(world);
  const isConfirmed = doubt === "restore without a trace" && service.confirm(formatId(own.id));
  const cluster = { clusterId: own.id, members: own.members };
  if (!isConfirmed)
    service.switchCluster(members.map(({ machine }) => ({ url: world.getPeerUrl(machine), cluster })));
  evidence.noteSync();
  states.add(isConfirmed ? "confirmations by the owner" : "syncs by the owner");
  world.note(`the owner ${isConfirmed ? "confirms" : "syncs"} the cluster: ${doubt}`);
}
