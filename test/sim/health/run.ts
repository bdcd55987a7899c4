/** Runs one seed of a cluster that meets one fault after another. Its token must tell the truth, with few reports. */
import { must } from "#lib/assert.ts";
import { REPORT_INTERVAL_MS, SILENT_AFTER_MS } from "#wire/signed/judge-health.ts";
import { EventCounts } from "../coverage.ts";
import { check } from "../registry/ledger.ts";
import { type Failure, failureOf, type Outcome } from "../run.ts";
import { Trace } from "../trace.ts";
import { type HealthMember, HealthWorld } from "./world.ts";

const MINUTE_MS = 60_000;
/** The leader has reported a change after this long. A follower first waits for a report to stay due. */
const [AT_ONCE_MS, AT_LAST_MS] = [45_000, REPORT_INTERVAL_MS + 2 * MINUTE_MS];

type Scene = (world: HealthWorld, victim: HealthMember) => Promise<void>;

const SCENES = {
  async quiet(world) {
    const count = await reportsDuring(world, () => watching(world, 20 * MINUTE_MS, "healthy"));
    check(
      count >= 3 && count <= 4,
      "quiet",
      `a quiet cluster with a growing database sent ${count} reports in 20 minutes`,
    );
  },
  async memberDown(world, victim) {
    victim.state = "down";
    await after(world, AT_ONCE_MS, "degraded member");
    victim.state = "up";
    await after(world, AT_ONCE_MS, "healthy");
  },
  async minorityCutOff(world, victim) {
    victim.state = "cut";
    await after(world, AT_ONCE_MS + MINUTE_MS, "degraded member");
    victim.backups.failed(Date.now(), "no leader");
    await watching(world, 2 * AT_LAST_MS, "degraded member");
    victim.backups.succeeded(Date.now());
  },
  async quorumLost(world, survivor) {
    for (const each of world.members) if (each !== survivor) each.state = "down";
    await after(world, AT_ONCE_MS, "degraded quorum");
    await watching(world, SILENT_AFTER_MS, "degraded quorum");
    // Only a member with a quorum knows the members, so only that may bring a lost token back.
    world.service.state = undefined;
    await after(world, MINUTE_MS, "unknown");
  },
  async allDown(world) {
    for (const each of world.members) each.state = "down";
    await after(world, SILENT_AFTER_MS, "silent silent");
  },
  async alarm(world, { id }) {
    world.alarms = [{ member: id, type: "NOSPACE" }];
    await after(world, AT_ONCE_MS, "degraded alarm");
    world.alarms = [];
  },
  async backupFails(world, { backups }) {
    backups.failed(Date.now(), "disk full");
    await after(world, AT_ONCE_MS, "degraded backup");
    const count = await reportsDuring(world, async () => {
      for (let minute = 0; minute < 20; minute++)
        await world.time.sleep(MINUTE_MS).then(() => backups.succeeded(Date.now()));
    });
    check(count <= 9, "no-flood", `a backup each minute caused ${count} reports in 20 minutes`);
    const { lastBackup = 0 } = world.reports.at(-1) ?? {};
    check(Date.now() - lastBackup <= AT_LAST_MS, "truthful", "the token has an old backup's time");
  },
  async flapping(world, victim) {
    const flap = async (): Promise<void> => {
      for (let count = 0; count < 60; count++) {
        victim.state = count % 2 === 0 ? "up" : "down";
        await (victim.state === "down" ? after(world, 20_000, "degraded member") : world.time.sleep(20_000));
      }
    };
    await flap();
    const count = await reportsDuring(world, flap);
    check(count <= 12, "no-flood", `a flapping member caused ${count} reports in 20 minutes`);
    await after(world, AT_ONCE_MS, "degraded member");
  },
  async leaderWithoutReporter(world) {
    const leader = must(world.leader, () => "a healthy cluster has a leader");
    leader.hasReporter = false;
    await watching(world, AT_LAST_MS, "healthy");
    const others = world.members.filter(
      (each) => each !== leader && each.id !== world.reports.at(-1)?.health?.by,
    );
    world.random.pick(others).state = "down";
    await after(world, AT_ONCE_MS, "degraded member");
  },
} satisfies Record<string, Scene>;

export const HEALTH_FAULTS = Object.keys(SCENES) as readonly (keyof typeof SCENES)[];
export const HEALTH_STATES = ["healed"] as const;

export async function runHealthSeed(seed: number, keptLines = 0): Promise<Outcome<"healed">> {
  const world = new HealthWorld(seed, seed % 4 === 0 ? 5 : 3);
  const { time, random, members } = world;
  const [trace, faults, states] = [
    new Trace(keptLines),
    new EventCounts(HEALTH_FAULTS),
    new EventCounts(HEALTH_STATES),
  ];
  let failure: Failure | undefined;
  try {
    await world.run(async () => {
      await after(world, AT_ONCE_MS, "healthy");
      for (let count = 0; count < 3; count++) {
        // The first seeds take the scenes in order, so that few of them cover all.
        const name = HEALTH_FAULTS[3 * (seed - 1) + count] ?? random.pick(HEALTH_FAULTS);
        const victim = random.pick(members);
        faults.add(name);
        trace.event(time.now, 0, world.reports.length, 0, () => `${name}: ${victim.id}`);
        await SCENES[name](world, victim);
        for (const each of members) Object.assign(each, { state: "up", hasReporter: true });
        // The members regain their reports meanwhile.
        await after(world, 3 * REPORT_INTERVAL_MS, "healthy");
      }
      states.add("healed");
    });
  } catch (error) {
    failure = failureOf(error);
  }
  const { steps, text: hash, lines } = trace;
  return {
    seed,
    steps,
    hash,
    failure,
    faults: faults.counts,
    states: states.counts,
    restTicks: 0,
    lines: [...lines],
  };
}

/** @param wanted The state, and the kind of the worst problem. */
async function after(world: HealthWorld, ms: number, wanted: string): Promise<void> {
  await world.time.sleep(ms);
  const { state = "unknown", problems: [worst] = [] } = world.verdict ?? {};
  const shown = worst === undefined ? state : `${state} ${worst.kind}`;
  check(shown === wanted, "truthful", `the token says "${shown}" instead of "${wanted}"`);
}

async function watching(world: HealthWorld, ms: number, wanted: string): Promise<void> {
  for (let left = ms; left > 0; left -= 5000) await after(world, 5000, wanted);
}

async function reportsDuring({ reports }: HealthWorld, work: () => Promise<void>): Promise<number> {
  const before = reports.length;
  await work();
  return reports.length - before;
}
