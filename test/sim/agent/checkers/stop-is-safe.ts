/**
 * Whenever a machine says that it is safe to stop one more machine, its cluster would keep a quorum without any one of
 * its voters.
 */
import type { Readiness } from "#agent/rules/health/readiness.ts";
import { isExpectedError } from "#lib/errors.ts";
import type { Cluster, Data } from "../etcd/cluster.ts";
import { type Entry, listVoters } from "../etcd/log.ts";
import type { Host } from "../host.ts";
import type { World } from "../world.ts";

const CHECK_EVERY_MS = 1700;
const SAMPLE_EVERY_MS = 250;
/** A member notices the loss of its leader only after an election timeout and a tick. */
const UNNOTICED_MS = 2000;

/** Asks the machines in turn, for as long as the world runs. */
export function keepCheckingSafeToStop(world: World, turn = 0): void {
  const host = world.hosts[turn % world.hosts.length];
  if (host?.agent?.process.isPaused === false)
    checkSafeToStop(host).catch((error: unknown) => world.fail(error));
  world.time.after(CHECK_EVERY_MS, () => keepCheckingSafeToStop(world, turn + 1));
}

/**
 * Asks a machine whether a stop is safe, and checks its response. The machine cannot know of a fault that happens after
 * the request, so a member counts as running if it ran at any time between the request and the response.
 */
export async function checkSafeToStop(host: Host): Promise<Readiness | undefined> {
  const { world, agent } = host;
  const requestedAtMs = world.time.now;
  const committed = new Map(world.clusters.map((cluster) => [cluster, cluster.committed]));
  const running: RunningMember[] = [];
  let cancel = (): unknown => undefined;
  const sample = (): void => {
    running.push(...listRunning(world));
    if (agent?.process.isAlive) cancel = world.time.after(SAMPLE_EVERY_MS, sample);
  };
  sample();
  const verdict = await agent?.api.checkStop().catch((error: unknown) => {
    if (!isExpectedError(error)) throw error;
    return undefined;
  });
  cancel();
  if (!verdict?.isReady) return verdict;
  world.reach("safe to stop");
  running.push(...listRunning(world));
  const survives = (cluster: Cluster, entry: Entry): boolean => {
    const voters = listVoters(entry);
    const index = committed.get(cluster)?.index ?? 0;
    const healthy = voters.filter(
      ({ id }) =>
        (cluster.heardAtMs.get(id) ?? 0) >= requestedAtMs - UNNOTICED_MS &&
        running.some(
          ({ data, seenIndex }) =>
            data.memberId === id && data.cluster === cluster && Math.max(seenIndex, data.last.index) >= index,
        ),
    );
    return healthy.length - 1 > voters.length / 2;
  };
  const isSafe = world.clusters.some(
    (cluster) =>
      survives(cluster, cluster.committed) || survives(cluster, committed.get(cluster) ?? cluster.first),
  );
  world.check(isSafe, "stop-is-safe", `${host.name} says that ${verdict.reason}`);
  return verdict;
}

interface RunningMember {
  readonly data: Data;
  /** The end of its log while it ran. A rollback can shorten the log afterwards. */
  readonly seenIndex: number;
}

function listRunning({ hosts }: World): RunningMember[] {
  return hosts.flatMap(({ member, agent }) =>
    member?.takesPart && !agent?.stop.signal.aborted
      ? { data: member.data, seenIndex: member.data.last.index }
      : [],
  );
}
