/** Models an operator who does nothing but follow the advice in the command's output and in the machines' logs. */
import type { SilentMember } from "#agent/rules/machine-survey.ts";
import type { EtcdMember } from "./etcd/etcd-member.ts";
import { listVoters } from "./etcd/log.ts";
import type { Host } from "./host.ts";
import type { Command, CommandResult, Operator } from "./operator.ts";
import type { World } from "./world.ts";

/** Whether no machine could start this member again. The ID is 0 for the chosen machine of an open attempt. */
export function isTrulyGone({ hosts }: World, { id, name, peerUrls }: SilentMember): boolean {
  return !hosts.some((host) =>
    id === "0"
      ? host.name === name && peerUrls.includes(host.url)
      : [host.volume.data, host.volume.staged].some(
          (data) => data?.memberId === id && data.damage === undefined,
        ) && !hasLeft(host),
  );
}

/** Returns the command that the operator runs next, given the result of the last one. */
export function followAdvice(
  { hosts, random, size }: World,
  command: Command,
  { decision }: CommandResult,
): Command {
  if (decision === undefined) return { machines: command.machines ?? [] };
  if (decision.type === "unknown-size") return { ...command, size };
  if ("advice" in decision) for (const host of hosts) followPlanAdvice(host, decision.advice ?? "");
  if ("commands" in decision && decision.commands.length > 0)
    return { machines: command.machines ?? [], ...random.pick(decision.commands) };
  return decision.type === "no-source" ? { machines: hosts } : { ...command, machines: hosts };
}

/** Repairs and restarts the machine if a plan has refused because of its version or its disk. */
function followPlanAdvice(host: Host, advice: string): void {
  const [, minor] = new RegExp(`^on ${host.name}, install etcd (3\\.\\d)`).exec(advice) ?? [];
  if (minor !== undefined) host.version = `${minor}.30`;
  else if (advice.startsWith(`check the disk of ${host.name},`))
    for (const condition of ["hangs", "onlyVotes"] as const) host.conditions.delete(condition);
  else return;
  host.powerOff().powerOn();
}

/** Follows the advice with which agents have exited or failed. If two disks run the same member, it wipes one of them. */
export function repairMachines({ hosts }: World): void {
  for (const host of hosts) {
    const { rejection, flags, volume } = host;
    // Repair a machine that a recovery has chosen, because no other machine can replace it.
    if (volume.data?.cluster.first.members.some(({ id }) => id === volume.data?.memberId)) {
      host.repair?.();
      host.repair = undefined;
    }

    followFailureAdvice(host);
    const twin = host.member && hosts.find((other) => other !== host && other.member?.id === host.member?.id);
    twin?.powerOff().powerOn();
    if (twin !== undefined || rejection === "id_taken" || rejection === "token_unused") host.wipe().powerOn();
    else if (rejection === "founding_ended") flags.joinOnly = true;
    else if (rejection !== undefined) flags.rejoin = true;
  }
}

function followFailureAdvice(host: Host): void {
  const { advice, flags } = host;
  host.advice = "";
  const [, minor] = /install etcd (3\.\d)/.exec(advice) ?? [];
  if (minor !== undefined) {
    host.version = `${minor}.30`;
    host.versionChangedAtMs = host.world.time.now;
  }
  // The flag may be set already, because the agent only reads it at its start.
  if (!advice.includes("set --rejoin")) return;
  flags.rejoin = true;
  host.agent?.stop.abort();
}

/** Starts new machines for those that are lost or keep crashing, have left, or belong to the other side of a split. */
export function addMachines(world: World, leader: EtcdMember | undefined): void {
  const isUsable = (host: Host): boolean => {
    const cluster = host.volume.data?.cluster;
    const isRival =
      leader !== undefined &&
      cluster !== undefined &&
      cluster !== leader.data.cluster &&
      !leader.data.cluster.recovery?.order.replaces.includes(cluster.id);
    return !hasLeft(host) && !isRival && host.repair === undefined && !host.volume.data?.crashesEtcd;
  };
  const wanted = Math.max(world.size, leader === undefined ? 0 : listVoters(leader.data.last).length);
  for (let count = world.hosts.filter(isUsable).length; count < wanted; count++) world.addHost().powerOn();
}

/** Follows the advice in the members' logs about a token that somebody has tampered with, and about copied disks. */
export async function repairCluster(world: World, operator: Operator, leader: EtcdMember): Promise<void> {
  const { service, attacker, hosts, clusters } = world;
  const { cluster } = leader.data;
  const known = [service.report, ...hosts.flatMap(({ volume }) => volume.memory.report ?? [])];
  const hasRival = clusters.some(
    (each) => each !== cluster && !cluster.recovery?.order.replaces.includes(each.id),
  );
  if (
    (attacker.hasStruck || !service.isHonest || hasRival) &&
    known.some((report) => report?.clusterId !== cluster.id)
  )
    await operator.adopt(cluster);
  if (service.report?.size !== world.size || cluster.committed.members.length > world.size)
    await operator.resize(world.size);
  for (const { member, name, url } of hosts) {
    // A member updates its address once for each start, and the other copy of its disk may have done so later.
    const isMisplaced = leader.data.last.members.some(
      ({ id, peerUrls }) => id === member?.id && !peerUrls.includes(url),
    );
    // The machine that had the copy now waits, because the copy has left its name on this member.
    const listedName = leader.data.last.members.find(({ id }) => id === member?.id)?.name;
    const blocksName = listedName !== name && hosts.some((each) => each.name === listedName && !each.member);
    if ((isMisplaced || blocksName) && cluster.hasRunCopy) member?.exit(137);
  }
}

function hasLeft({ volume: { data } }: Host): boolean {
  return data?.cluster.committed.leftIds.includes(data.memberId) === true;
}
