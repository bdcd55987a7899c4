/**
 * Runs one seed of the backup simulator. Members with wrong clocks die, lose their quorum and meet failing destinations,
 * and the cluster is restored under a new ID. Afterwards, each destination must get one backup an interval.
 */

import { type BackupInfo, newestFirst } from "#agent/backup/backup-info.ts";
import { BackupResults } from "#agent/backup/backup-results.ts";
import { type BackupPort, BackupSchedule } from "#agent/backup/backup-schedule.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { EventCounts } from "../coverage.ts";
import { Random } from "../random.ts";
import { check } from "../registry/ledger.ts";
import { VirtualTime } from "../registry/virtual-time.ts";
import { type Failure, failureOf, type Outcome } from "../run.ts";
import { Trace } from "../trace.ts";

export const BACKUP_FAULTS = ["death", "noQuorum", "failedUpload", "futureBackup", "restore"] as const;
export const BACKUP_STATES = ["shared", "local", "turnTaken", "oldClusterRefused"] as const;

const [INTERVAL_MS, TTL_MS, UPLOAD_MS_MAX] = [600_000, 10_000, 20_000];
const [FAULTY_MS, CALM_MS] = [6 * INTERVAL_MS, 4 * INTERVAL_MS];
/** Allows for a clock's error, and for the turns of the other members. */
const SLACK_MS = 100_000;
const EPOCH = 1e12;

interface ModelCluster {
  readonly clusterId: string;
  readonly generation: number;
  /** The time at which the turn is free again. */
  turnUntil: number;
}

type Destination = (BackupInfo & { readonly at: number })[];

class World {
  readonly time = new VirtualTime();
  readonly faults = new EventCounts(BACKUP_FAULTS);
  readonly states = new EventCounts(BACKUP_STATES);
  readonly random: Random;
  readonly trace: Trace;

  constructor(seed: number, keptLines: number) {
    this.random = new Random(seed);
    this.trace = new Trace(keptLines);
  }

  note(text: string): void {
    this.trace.event(this.time.now, 0, text.length, 0, () => text);
  }

  strikes(fault: (typeof BACKUP_FAULTS)[number], permille: number): boolean {
    if (this.time.now >= FAULTY_MS || !this.random.chance(permille)) return false;
    this.faults.add(fault);
    this.note(`fault: ${fault}`);
    return true;
  }
}

/** @param keptLines How many of the last events to keep as text. */
export async function runBackupSeed(
  seed: number,
  keptLines = 0,
): Promise<Outcome<(typeof BACKUP_STATES)[number]>> {
  const world = new World(seed, keptLines);
  const { time, trace, faults, states } = world;
  let failure: Failure | undefined;
  try {
    await time.run(
      new Promise((resolve, reject) => void live(world, reject).then(resolve, reject)),
      2 * FAULTY_MS,
    );
  } catch (error) {
    failure = failureOf(error);
  }
  const [hash, lines] = [trace.text, [...trace.lines]];
  return {
    seed,
    steps: trace.steps,
    hash,
    failure,
    faults: faults.counts,
    states: states.counts,
    restTicks: 0,
    lines,
  };
}

async function live(world: World, fail: (error: unknown) => void): Promise<void> {
  const { random, time, states } = world;
  const shared: Destination | undefined = random.chance(600) ? [] : undefined;
  states.add(shared ? "shared" : "local");
  const destinations: Destination[] = [0, 1, 2].map(() => shared ?? []);
  const found = (generation: number): ModelCluster => {
    const cluster = { clusterId: `c${generation}`, generation, turnUntil: 0 };
    for (const [at, destination] of destinations.entries())
      runMember(world, cluster, destination, at > 0 && shared !== undefined).catch(fail);
    return cluster;
  };
  let cluster = found(1);
  if (world.strikes("futureBackup", 300))
    for (const each of destinations) each.push({ ...cluster, revision: 0, time: 2 * EPOCH, at: 0 });
  await time.sleep(random.below(FAULTY_MS));
  // The old members keep running, as they do behind a partition.
  if (world.strikes("restore", 400)) cluster = found(2);
  await time.sleep(FAULTY_MS + CALM_MS - time.now);
  for (const destination of destinations) {
    const count = destination.filter(
      (it) => it.clusterId === cluster.clusterId && it.at > FAULTY_MS + INTERVAL_MS,
    ).length;
    check(count >= 2, "keeps-backing-up", `a destination got ${count} backups in three intervals`);
  }
}

/** A member that dies starts again, unless `mayStayDead`. */
async function runMember(
  world: World,
  cluster: ModelCluster,
  destination: Destination,
  mayStayDead: boolean,
): Promise<void> {
  const { random, time, states } = world;
  const [clockError, results] = [random.between(-5000, 5000), new BackupResults()];
  const date = (): number => EPOCH + time.now + clockError;
  const options = {
    name: "m",
    clusterId: cluster.clusterId,
    intervalMs: INTERVAL_MS,
    results,
    onFailure: () => undefined,
  };
  const schedule = new BackupSchedule(options);
  let [hasFailed, seenGeneration] = [false, 0];

  const save = async (info: BackupInfo): Promise<void> => {
    check(
      info.generation >= seenGeneration,
      "old-cluster-stops",
      "an old cluster backs up after a newer one",
    );
    const last = destination.findLast((it) => it.clusterId === info.clusterId && it.time < 2 * EPOCH);
    check(
      last === undefined || time.now - last.at > INTERVAL_MS - SLACK_MS,
      "one-per-interval",
      "a backup is repeated",
    );
    await time.sleep(random.between(100, UPLOAD_MS_MAX));
    if (world.strikes("death", 150)) {
      cluster.turnUntil = time.now + TTL_MS;
      if (!mayStayDead)
        await time
          .sleep(random.below(INTERVAL_MS / 2))
          .then(() => runMember(world, cluster, destination, false));
      return new Promise(() => undefined);
    }
    hasFailed = world.strikes("failedUpload", 250);
    if (hasFailed) throw new EnvironmentError("backup_failed", "cannot store a backup: s3://private");
    destination.push({ ...info, at: time.now });
    world.note(`saved ${JSON.stringify(info)}`);
  };
  const port: BackupPort = {
    date,
    list: async () => {
      await time.sleep(random.between(1, 3000));
      seenGeneration = Math.max(0, ...destination.map(({ generation }) => generation));
      if (seenGeneration > cluster.generation) states.add("oldClusterRefused");
      return destination.toSorted(newestFirst);
    },
    inTurn: async (work) => {
      await time.sleep(random.between(1, 3000));
      if (world.strikes("noQuorum", 100)) throw new EnvironmentError("cluster_unavailable", "no leader");
      if (cluster.turnUntil > time.now) {
        states.add("turnTaken");
        return false;
      }
      cluster.turnUntil = Number.POSITIVE_INFINITY;
      const position = () => Promise.resolve({ ...cluster, revision: time.now });
      await work({ position, save }).finally(() => (cluster.turnUntil = 0));
      return true;
    },
  };
  for (;;) {
    hasFailed = false;
    const before = results.mergedWith({}, date()).backupFailure?.time;
    const pauseMs = await schedule.step(port);
    const { backupFailure } = results.mergedWith({}, date());
    const isNew = backupFailure !== undefined && backupFailure.time !== before;
    check(
      isNew === hasFailed || seenGeneration > cluster.generation,
      "failures-show",
      `failed: ${hasFailed}, reported: ${isNew}`,
    );
    check(
      backupFailure?.reason.includes("private") !== true,
      "private-destination",
      "the report names the bucket",
    );
    await time.sleep(pauseMs);
  }
}
