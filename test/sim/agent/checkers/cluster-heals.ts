/** Once the faults have ended, an operator who only follows advice gets one healthy cluster, if any data is left. */
import { addMachines, followAdvice, isTrulyGone, repairCluster, repairMachines } from "../follow-advice.ts";
import { followStatus, suggestsRecovery } from "../follow-status.ts";
import { type Command, Operator } from "../operator.ts";
import type { World } from "../world.ts";
import { checkVerdict } from "./verdicts-are-true.ts";

const HEALING_MS = 600_000;

export async function checkHealing(world: World): Promise<void> {
  const { time } = world;
  const operator = new Operator(world, "dave");
  const isHealthy = (): boolean => findHealthProblem(world) === undefined;
  let command: Command = {};
  for (const untilMs = time.now + HEALING_MS; time.now < untilMs;) {
    repairMachines(world);
    addMachines(world, world.leaders[0]);
    if (await world.waitFor(isHealthy, world.leaders.length === 0 ? 3000 : 10_000))
      return world.reach("end: healed");
    if (!hasData(world) && time.now > world.settings.foundingWindowMs)
      return world.reach("end: no data left");
    world.note(`not healthy: ${findHealthProblem(world)}`);
    const first = await checkVerdict(world, operator);
    // If no machine answers, the advice is to give their addresses.
    const verdict = first.state === "unreachable" ? await checkVerdict(world, operator, world.hosts) : first;
    world.note(
      `dave: the cluster is ${verdict.state}: ${verdict.findings.map(({ problem }) => problem).join("; ")}`,
    );
    if (followStatus(world, verdict)) continue;
    const { leaders } = world;
    const [leader] = leaders;
    // If one of two serving clusters has replaced the other, the fence must end the split without the operator's help.
    if (
      leaders.some((a) =>
        leaders.some((b) => a.data.cluster.recovery?.order.replaces.includes(b.data.cluster.id)),
      )
    )
      continue;
    if (leader !== undefined && leaders.length === 1) {
      await repairCluster(world, operator, leader);
      if (!world.hosts.some(({ volume }) => volume.state.attempts.length > 0)) continue;
    }
    if (!suggestsRecovery(verdict)) continue;
    for (const host of world.hosts) if (host.repair !== undefined) host.destroy();
    const cancel = time.after(40_000, () => operator.interrupt());
    command = followAdvice(
      world,
      command,
      await operator.recover({ ...command, confirmGone: (member) => isTrulyGone(world, member) }),
    );
    cancel();
  }
  world.check(isHealthy(), "cluster-heals", `${findHealthProblem(world)}`);
}

/**
 * Describes what is still wrong. Returns undefined if one cluster serves at its full size, takes backups, and its token
 * says so.
 */
export function findHealthProblem(world: World): string | undefined {
  const { leaders, hosts, service, size } = world;
  const [leader] = leaders;
  if (leader === undefined || leaders.length > 1) return `${leaders.length} clusters serve`;
  const { cluster, last } = leader.data;
  if (cluster.isFull) return "the database is full";
  // An addition that arrives after its lock has expired leaves a learner that never starts. The next newcomer removes it.
  const started = last.members.filter(({ name }) => name !== "");
  if (started.length < size) return `the cluster has ${started.length} of ${size} members`;
  for (const { id, isLearner, peerUrls } of started) {
    const member = hosts.find(({ url }) => peerUrls.includes(url))?.member;
    const votes = !isLearner && member?.id === id && member.takesPart && member.leader === leader;
    if (!votes) return `member ${id} does not vote`;
  }
  for (const { name, volume, member } of hosts) {
    if (volume.state.attempts.length > 0) return `${name} is frozen`;
    if (member !== undefined && cluster.recovery?.order.replaces.includes(member.data.cluster.id))
      return `${name} runs a replaced member`;
  }
  const { clusterId, members = [], health } = service.report ?? {};
  const isListed =
    members.length === last.members.length &&
    started.every((a) =>
      members.some((b) => a.id === b.id && a.peerUrls[0] === b.peerUrls[0] && !b.isLearner),
    );
  if (clusterId !== cluster.id || !isListed) return "the token does not list the members";
  if (!health?.hasQuorum || health.members.some(({ state }) => state !== "up"))
    return "the token does not show the members as healthy";
  const { backups } = leader.host;
  if (backups === undefined) return undefined;
  const own = backups.filter((backup) => backup.cluster === cluster);
  // After a split, the other side's backups may be ahead, and the schedule then rightly does not begin.
  const hasRival = backups.some((backup) => !cluster.recovery?.order.replaces.includes(backup.cluster.id));
  if (own.length === 0 && hasRival) return undefined;
  const isRecent = own.some(({ listed }) => listed.time > world.date - 2 * world.settings.backupIntervalMs);
  if (!isRecent) return "the cluster takes no backups";
  return health.backupFault?.includes(leader.host.name)
    ? `the token says that ${health.backupFault}`
    : undefined;
}

/**
 * Whether any data is left to recover from. A machine that has left does not count, because it does not return to fetch
 * a backup.
 */
function hasData({ hosts }: World): boolean {
  return hosts.some(
    ({ volume, backups }) =>
      volume.allData.some(({ damage, last }) => damage === undefined && last.index > 0) ||
      (volume.state.member?.removal !== "left" && backups?.some(({ isDamaged }) => !isDamaged)),
  );
}
