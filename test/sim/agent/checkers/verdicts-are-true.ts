/**
 * `quorate status` calls no member or cluster healthy that does not serve, and no cluster down that does. Nor is a cluster
 * healthy while one of its members keeps crashing.
 */
import type { ClusterVerdict } from "#agent/rules/health/assess-cluster.ts";
import type { EtcdMember } from "../etcd/etcd-member.ts";
import type { Host } from "../host.ts";
import { Operator } from "../operator.ts";
import type { World } from "../world.ts";

const CHECK_EVERY_MS = 8000;
const SAMPLE_EVERY_MS = 250;
/** An agent's knowledge of its member may be this old. */
const UNNOTICED_MS = 2000;
/** A member keeps crashing after this many crashes within this time. */
const CRASHES = { min: 3, withinMs: 590_000 };

/** Runs the command again and again, for as long as the world runs. */
export function keepCheckingVerdicts(world: World, operator = new Operator(world, "erin")): void {
  checkVerdict(world, operator).then(
    () => world.time.after(CHECK_EVERY_MS, () => keepCheckingVerdicts(world, operator)),
    (error: unknown) => world.fail(error),
  );
}

/** Runs the command, and compares its verdict with what the members did while it ran, and just before. */
export async function checkVerdict(
  world: World,
  operator: Operator,
  machines: readonly Host[] = [],
): Promise<ClusterVerdict> {
  const samples: (readonly EtcdMember[])[] = [];
  let hadFirewall = false;
  let cancel = (): unknown => undefined;
  const sample = (): void => {
    // `serves` stays true for an election timeout, but a read needs a leader that reaches a majority right now.
    samples.push(
      world.hosts.flatMap(({ member }) => (member?.serves && member.leader?.leadsMajority ? [member] : [])),
    );
    hadFirewall ||= world.network.firewalls.size > 0;
    cancel = world.time.after(SAMPLE_EVERY_MS, sample);
  };
  const sinceMs = world.time.now;
  sample();
  await world.time.sleep(UNNOTICED_MS);
  const verdict = await operator.status(machines);
  // The command can see that a majority has gone before the remaining members notice it.
  if (verdict.state === "down") await world.time.sleep(UNNOTICED_MS);
  cancel();

  const { state, clusterId, rows } = verdict;
  const cluster = world.clusters.find(({ id }) => id === clusterId);
  const check = (isTrue: boolean, claim: string): void =>
    world.check(isTrue, "verdicts-are-true", `status says that ${claim}: ${JSON.stringify(verdict)}`);
  const hasServed = (id = ""): boolean => (cluster?.servedAtMs.get(id) ?? -1) >= sinceMs;
  for (const { name, health, memberId } of rows)
    if (health === "healthy") check(hasServed(memberId), `${name} is healthy`);
  if (state === "healthy") {
    const voters = rows.filter(({ role }) => role !== "none" && role !== "learner");
    const isWell = voters.every(
      ({ memberId, waitingFor }) => hasServed(memberId) || waitingFor?.includes("defragmented"),
    );
    check(voters.length > 0 && isWell, "the cluster is healthy");
  }
  for (const host of world.hosts.filter((each) => keepsCrashing(each, sinceMs))) {
    const row = rows.find(({ address }) => address === host.agentAddress);
    if (row?.health !== "healthy") continue;
    const isNamed = verdict.findings.some(
      ({ code, machines: names }) => code === "member_crashing" && names.includes(row.name),
    );
    check(isNamed && state !== "healthy", `nothing is wrong with ${host.name}, which keeps crashing`);
    world.reach("status names a crashing member");
  }
  // The command cannot see behind a firewall, nor find a machine whose address nobody has told it.
  const isListed = ({ id, host }: EtcdMember): boolean =>
    rows.some(({ memberId, address }) => memberId === id && address === host.agentAddress);
  const steady = (samples[0] ?? []).filter((member) => samples.every((each) => each.includes(member)));
  if (state === "down" && !hadFirewall)
    check(
      !steady.some((member) => member.data.cluster === cluster && isListed(member)),
      "the cluster is down",
    );
  world.states.add(`status: ${state}`);
  return verdict;
}

/** Whether the machine's present member had already crashed several times by then. */
function keepsCrashing({ world, volume, crashes }: Host, byMs: number): boolean {
  const recent = crashes.filter(
    ({ data, atMs }) => data === volume.data && atMs < byMs && world.time.now - atMs < CRASHES.withinMs,
  );
  return recent.length >= CRASHES.min;
}
