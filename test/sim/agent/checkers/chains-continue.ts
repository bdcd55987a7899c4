/**
 * No machine reports a smaller lag than its destination has. Once the faults have ended, every destination gets exactly
 * one running chain again, the reported lag is small, and a restore gets as close to the present as the pieces allow.
 */
import type { PieceStatus } from "#agent/rules/backups/pieces.ts";
import type { EtcdMember } from "../etcd/etcd-member.ts";
import { Operator } from "../operator.ts";
import type { World } from "../world.ts";
import { parsePrintedRevision } from "./restores-are-exact.ts";

const REPAIR_MS = 600_000;
/** A backup's time is rounded up to a second, and the lag of a new chain is counted from that time. */
const ROUNDING_MS = 1000;
/** The simulator's smallest clock error. A time that was recorded with it soon looks like a right one. */
const SMALL_SKEW_MS = 5000;
/** The time that a write may need to reach a piece, beside the interval. */
const DELAY_MS = 3000;
/** A machine hears of another machine's chain this much later. */
const HEARSAY_MS = 11_000;

/** Called every second with the status of a machine that runs continuous backup. */
export function checkLag({ host, data: { cluster } }: EtcdMember, { lagMs }: PieceStatus): void {
  const { world, backups, name } = host;
  if (lagMs === undefined || backups === undefined) return;
  if (world.hosts.some(({ clockAheadMs }) => clockAheadMs !== 0)) return;
  const stored = world.getPieces(backups).getStoredRevision(cluster.id);
  const trueMs = world.time.now - (cluster.committedAtMs.get(stored + 1) ?? world.time.now);
  world.check(
    lagMs >= trueMs - ROUNDING_MS - (world.hasHadWrongClock ? SMALL_SKEW_MS : 0),
    "lag-is-true",
    `${name} reports a lag of ${lagMs} ms, but its destination lacks a write from ${trueMs} ms ago`,
  );
}

/** Call this once the cluster has healed. */
export async function checkChains(world: World): Promise<void> {
  if (world.settings.pieceIntervalMs === 0 || world.settings.backups === "none") return;
  await world.waitFor(() => findChainProblem(world) === undefined, REPAIR_MS);
  // With five destinations and frequent backups, one of them may always be changing chains, so let each finish that.
  const changeMs = world.settings.pieceIntervalMs + DELAY_MS;
  for (const host of world.hosts) {
    await world.waitFor(() => findChainProblem(world, [host]) === undefined, changeMs);
    const problem = findChainProblem(world, [host]);
    world.check(problem === undefined, "chains-continue", `${problem}`);
  }
  if (world.clusters.length === 1 && !world.hasHadWrongClock) await checkPlan(world);
}

/** Describes what is still wrong with continuous backup. */
export function findChainProblem(world: World, hosts = world.hosts): string | undefined {
  const { pieceIntervalMs } = world.settings;
  const [leader] = world.leaders;
  if (leader === undefined) return "no cluster serves";
  const { cluster } = leader.data;
  for (const host of hosts) {
    const { name, member, backups = [] } = host;
    if (!member?.serves || member.data.cluster !== cluster || host.backups === undefined) continue;
    // After a split, the other side's backups may be ahead, and the schedule then rightly does not begin.
    const hasRival = backups.some((each) => !cluster.recovery?.order.replaces.includes(each.cluster.id));
    if (hasRival && !backups.some((each) => each.cluster === cluster)) continue;
    const [chain, ...others] = world.listChains(backups, cluster);
    if (chain === undefined) return `the destination of ${name} has no chain`;
    // An agent does not look for a running copy of its own member, so each copy may keep a chain. That only costs space.
    if (others.some((other) => other.member === chain.member || other.member.id !== chain.member.id))
      return `the destination of ${name} has ${others.length + 1} chains`;
    const { backup, authRevisions } = chain.upload;
    if (backup === undefined || !backups.includes(backup)) return `the chain of ${name} has no backup`;
    if (authRevisions.saved !== cluster.authRevision) return `the backup of ${name} has old users`;
    const missingSinceMs = cluster.committedAtMs.get(chain.progress.revision + 1) ?? world.time.now;
    if (world.time.now - missingSinceMs > pieceIntervalMs + DELAY_MS) return `the chain of ${name} is behind`;
    const lagMs = host.readPieceStatus?.()?.lagMs ?? Infinity;
    if (lagMs > pieceIntervalMs + DELAY_MS + HEARSAY_MS) return `${name} reports a lag of ${lagMs} ms`;
  }
  return undefined;
}

/** Reads the plan for a restore to the latest state, and does not accept it. */
async function checkPlan(world: World): Promise<void> {
  const { faults, settings, time, leaders } = world;
  // No agent reads its pieces back, so none notices that one is damaged or gone.
  if (faults.counts.pieceDamaged + faults.counts.pieceDeleted + faults.counts.backupDamaged > 0) return;
  // A member can stay sick after the faults, and its chain is then only replaced a minute later.
  if (world.hosts.some(({ member }) => member?.serves === false)) return;
  const sinceMs = time.now - settings.pieceIntervalMs - DELAY_MS;
  const output = await new Operator(world, "frank").readPlan({ time: "latest" });
  const revision = parsePrintedRevision(output);
  if (revision === undefined) return;
  world.states.add("plan reaches the present");
  world.check(
    (leaders[0]?.data.cluster.committedAtMs.get(revision + 1) ?? time.now) >= sinceMs,
    "restore-reaches-target",
    `a restore to the latest state only reaches revision ${revision}`,
  );
}
