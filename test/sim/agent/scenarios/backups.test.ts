/** Backups that stop, backups on request, retention during a restore, and a rehearsal with production's secret. */
import { describe, expect, test } from "vitest";
import { judgeReport } from "#discovery-api/signed/reported-health.ts";
import { must } from "#lib/assert.ts";
import type { Cluster } from "#test/sim/agent/etcd/cluster.ts";
import type { Host } from "#test/sim/agent/host.ts";
import { Operator } from "#test/sim/agent/operator.ts";
import { Process } from "#test/sim/agent/process.ts";
import { type Script, scenario } from "#test/sim/agent/script.ts";

const OFTEN = { backupIntervalMs: 20_000 };
const LATEST = { time: "latest" } as const;

/**
 * Checks the status several times within one backup interval, and returns the distinct verdicts of `quorate status` and
 * of the token.
 */
async function watchVerdicts({ world, operator, wait }: Script): Promise<readonly string[]> {
  const seen = new Set<string>();
  for (let count = 0; count < 4; count++) {
    await wait(7);
    const { findings } = await operator.status();
    const report = must(world.service.report, () => "there is no report");
    const reported = judgeReport({ report, reportedAt: world.date, announcements: [] }, world.date).findings;
    const errors = findings.filter(({ severity }) => severity === "error");
    const codes = errors.map(({ code, machines }) => `${machines.join(", ") || "all"} ${code}`);
    seen.add([...codes, ...reported.map(({ problem }) => problem)].join("; ") || "healthy");
  }
  return [...seen];
}

async function restartEach(
  { world, wait, becomeHealthy }: Script,
  change: (host: Host) => void,
): Promise<void> {
  for (const host of world.hosts) change(host.powerOff().powerOn());
  await wait(10);
  await becomeHealthy();
}

describe("backups that have stopped make the cluster degraded", () => {
  test(
    "if two of three directories are full, until a backup on request succeeds",
    scenario(
      async (script) => {
        const { m2, m3, operator, wait } = script;
        for (const host of [m2, m3]) host.conditions.add("bucketReadOnly");
        await wait(25);
        expect(await watchVerdicts(script)).toEqual([
          "m2, m3 backup_failed; the last backup failed on m2, m3",
        ]);
        expect((await operator.backUpNow()).warnings).toHaveLength(2);
        for (const host of [m2, m3]) host.conditions.clear();
        expect((await operator.backUpNow()).backups).toHaveLength(3);
        expect(await watchVerdicts(script)).toEqual(["healthy"]);
      },
      { ...OFTEN, backups: "local" },
    ),
  );

  test(
    "if a backup hangs, even after a restart and with a wrong clock",
    scenario(
      async (script) => {
        const { m1, wait } = script;
        m1.conditions.add("bucketHangs");
        m1.clockAheadMs = -30_000;
        await wait(180);
        m1.powerOff().powerOn();
        await wait(10);
        expect(await watchVerdicts(script)).toEqual(["m1 backup_overdue; the backups are overdue on m1"]);
        m1.conditions.clear();
        m1.clockAheadMs = 0;
      },
      { ...OFTEN, size: 1 },
    ),
  );

  test(
    "if they are switched off, until the machines say that this is intended",
    scenario(
      async (script) => {
        const { world, m1, operator } = script;
        await restartEach(script, (host) => (host.backups = undefined));
        expect(await watchVerdicts(script)).toEqual([
          "m1 backups_off; the backups have been switched off on m1",
        ]);
        const { findings } = await operator.status([m1]);
        expect(findings).toMatchObject([{ advice: expect.stringContaining("--backup-to none") }]);
        await restartEach(script, (host) => (host.flags.declinesBackups = true));
        expect(await watchVerdicts(script)).toEqual(["healthy"]);
        expect(world.service.report?.lastBackup).toBeUndefined();
        expect(world.service.report?.health?.backups).toBe("declined");
      },
      { size: 1 },
    ),
  );

  test(
    "if the only machine with a destination is replaced",
    scenario(
      async (script) => {
        const { world, m3, wait } = script;
        m3.powerOff().powerOn().backups = world.bucket;
        await wait(10);
        expect(await watchVerdicts(script)).toEqual(["healthy"]);
        m3.wipe().powerOn().backups = undefined;
        await wait(40);
        expect(await watchVerdicts(script)).toEqual(["all backups_off; no member takes backups any more"]);
      },
      { backups: "none" },
    ),
  );
});

test(
  "a clock that jumps forward causes a backup instead of an alarm",
  scenario(
    async ({ world, m1, operator, wait }) => {
      m1.clockAheadMs = 3 * 3_600_000;
      await wait(35);
      expect(world.bucket).toHaveLength(2);
      expect((await operator.status([m1])).findings.map(({ code }) => code)).not.toContain("backup_overdue");
      m1.clockAheadMs = 0;
    },
    { size: 1 },
  ),
);

test(
  "a bucket that denies deletions keeps getting backups, and the failure shows all the time",
  scenario(
    async (script) => {
      const { world, m1, wait } = script;
      m1.conditions.add("bucketKeepsAll");
      await wait(25);
      expect(await watchVerdicts(script)).toEqual(["m1 backup_failed; the last backup failed on m1"]);
      expect(world.bucket.length).toBeGreaterThanOrEqual(3);
      m1.conditions.clear();
    },
    { ...OFTEN, size: 1, backupKeep: 1 },
  ),
);

test(
  "a client that holds the backup lock forever only delays the backups",
  scenario(async (script, cluster) => {
    const { world, operator, wait } = script;
    await world.waitFor(() => cluster.backupTurn === undefined, 10_000);
    cluster.backupTurn = new Process(world, operator);
    await wait(200);
    expect(await watchVerdicts(script)).toEqual(["healthy"]);
    cluster.backupTurn = undefined;
  }, OFTEN),
);

test(
  "members that share a bucket take one backup on request",
  scenario(async ({ world, operator }) => {
    const { backups } = await operator.backUpNow();
    expect(backups).toMatchObject([{ machines: ["m1", "m2", "m3"] }]);
    expect(world.bucket).toHaveLength(2);
  }),
);

test(
  "an aborted restore's backups stay until a restore succeeds, and then age out",
  scenario(
    async ({ world, m1, fail, succeed, wait, becomeHealthy }, first) => {
      const { time } = must(world.bucket.at(-1), () => "there is no backup").listed;
      m1.conditions.add("buildFails");
      await fail(LATEST);
      const held = world.bucket.slice(-2);
      m1.conditions.clear();
      await becomeHealthy();
      await wait(45);
      expect(world.bucket).toEqual([...held, expect.anything()]);
      await succeed({ time });
      await wait(25);
      expect(world.bucket.filter(({ cluster }) => cluster === first)).toEqual([]);
    },
    { ...OFTEN, backupKeep: 1 },
  ),
);

describe("after a rehearsal on an isolated machine with production's secret and bucket", () => {
  const SETTINGS = { ...OFTEN, size: 1 };

  /** The rehearsal keeps one backup, runs for three intervals, and stores the newest backup. */
  async function rehearse({ world, wait }: Script, production: Cluster): Promise<void> {
    const listOwn = () => world.bucket.filter(({ cluster }) => cluster === production);
    const before = listOwn();
    const drill = world.addHost();
    const operator = new Operator(world, "bob");
    drill.backupKeep = 1;
    drill.flags.joinOnly = true;
    drill.conditions.add("noReporter");
    const rejoin = world.network.partition(drill, operator);
    drill.powerOn();
    await wait(3);
    const { error } = await operator.recover({ ...LATEST, machines: [drill], confirmGone: () => true });
    expect(error).toBeUndefined();
    await wait(60);
    drill.destroy();
    rejoin();
    expect(listOwn()).toEqual(expect.arrayContaining(before));
    expect(listOwn().length).toBeGreaterThanOrEqual(before.length + 3);
  }

  test(
    "production is healthy, and a restore uses its own backup",
    scenario(async (script, production) => {
      await rehearse(script, production);
      expect(await watchVerdicts(script)).toEqual(["healthy"]);
      const beforeYes = ({ source }: { source: { clusterId: string } }) =>
        expect(source.clusterId).toBe(production.id);
      await script.succeed({ ...LATEST, beforeYes });
    }, SETTINGS),
  );

  test.for([{}, LATEST])("the operator must choose a backup if production is lost (%j)", (command) =>
    scenario(async (script, production) => {
      const { world, m1, lose, fail, succeed, wait } = script;
      await rehearse(script, production);
      await lose(m1);
      const machines = [world.addHost().powerOn()];
      await wait(3);
      const { message } = await fail({ ...command, machines, confirmGone: () => true });
      const [, revision] = /may only be a copy.*?--revision (\d+)/.exec(message) ?? [];
      const beforeYes = ({ source }: { source: { clusterId: string } }) =>
        expect(source.clusterId).toBe(production.id);
      await succeed({ ...LATEST, revision: Number(revision), machines, confirmGone: () => true, beforeYes });
    }, SETTINGS)(),
  );
});
