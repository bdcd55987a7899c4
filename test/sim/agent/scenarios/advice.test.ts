/**
 * Covers restores that end early, and the rarer ways in which `recover` and `restore` stop. Each test follows the
 * printed advice until the cluster is healthy.
 */
import { describe, expect, test } from "vitest";
import { must } from "#lib/assert.ts";
import { Operator } from "#test/sim/agent/operator.ts";
import { scenario } from "#test/sim/agent/script.ts";

const LATEST = { time: "latest" } as const;

function readPlannedTime(output: string): string {
  return must(/from the backup of (\S+Z)/.exec(output)?.[1], () => "the plan names no backup");
}

describe("the advice to repeat a restore names its backup", () => {
  test(
    "on frozen machines, if the chosen one is lost after it has backed up the present state",
    scenario(async ({ world, m1, m2, fail, succeed, keepsWrites }, first) => {
      const failing = fail(LATEST);
      await world.waitFor(() => world.bucket.length === 2, 30_000);
      m1.destroy();
      const time = readPlannedTime((await failing).output);
      expect(m2.volume.state.attempts).toMatchObject([{ command: `restore --time ${time}` }]);
      await succeed({ time: Date.parse(time), gone: ["m1"] });
      expect(keepsWrites(first)).toBe(false);
    }),
  );

  test(
    "if the time is in the future, and the new member does not start",
    scenario(async ({ world, m1, onFreeze, fail, succeed }) => {
      onFreeze(m1, () => m1.conditions.add("crashLoop"));
      const { output, message } = await fail({ time: world.date + 3_600_000 });
      const time = readPlannedTime(output);
      expect(message).toContain(`--time ${time}`);
      m1.destroy();
      expect(readPlannedTime(await succeed({ time: Date.parse(time), gone: ["m1"] }))).toBe(time);
    }),
  );

  test(
    "to a repeated command that has only watched the attempt abort",
    scenario(async ({ operator, m1, wait, onFreeze, fail, succeed }) => {
      m1.conditions.add("buildFails");
      onFreeze(m1, () => operator.interrupt());
      const time = readPlannedTime((await fail(LATEST)).output);
      const { output, message } = await fail(LATEST);
      expect(output).toContain("this command only watches");
      expect(message).toContain(`--time ${time}`);
      m1.conditions.clear();
      await wait(10);
      expect(readPlannedTime(await succeed({ time: Date.parse(time) }))).toBe(time);
    }),
  );
});

test(
  "backups continue after an aborted restore has backed up writes that were never committed",
  scenario(
    async ({ world, m1, wait, getLeader, fail }, first) => {
      const beforeYes = (): void => {
        // The plan checks the peer ports while the members are stopped, so they are only blocked at other times.
        const isFrozen = (): boolean => m1.member === undefined && m1.volume.state.attempts.length > 0;
        world.network.block(
          (from, to, port) => port === "member" && (from === m1 || to === m1) && !isFrozen(),
        );
        getLeader().propose({ revision: first.committed.revision + 1e6 });
      };
      m1.conditions.add("buildFails");
      expect((await fail({ ...LATEST, beforeYes })).message).toContain("cannot build");
      expect(world.bucket.at(-1)?.last.revision).toBeGreaterThan(1e6);
      const count = world.bucket.length;
      await wait(10);
      world.network.firewalls.clear();
      await wait(70);
      expect(first.committed.revision).toBeLessThan(1e6);
      expect(world.bucket).toHaveLength(count + 1);
    },
    { backupIntervalMs: 60_000 },
  ),
);

describe("the advice leads to a healthy cluster", () => {
  test(
    "if no machine runs",
    scenario(async ({ world, moveAll, fail, succeed }) => {
      for (const host of world.hosts) host.powerOff();
      expect((await fail()).message).toContain("no agent has answered; start `quorate join`");
      await moveAll();
      await succeed();
    }),
  );

  test(
    "if another command is under way",
    scenario(async ({ world, operator, m1, onFreeze, fail, becomeHealthy }, first) => {
      onFreeze(m1, () => operator.interrupt());
      await fail(LATEST);
      const { error } = await new Operator(world, "bob").recover();
      expect(error?.message).toMatch(/m1 is already running `quorate restore.*wait until/);
      await world.waitFor(() => world.clusters.length === 2, 30_000);
      expect(await becomeHealthy()).not.toBe(first);
    }),
  );

  test(
    "if the disk of the log has too little space",
    scenario(
      async ({ m1, fail, succeed }) => {
        m1.conditions.add("littleWalSpace");
        expect((await fail(LATEST)).message).toMatch(/needs 128 MB .* the disk of its --wal-dir/);
        m1.conditions.clear();
        await succeed(LATEST);
      },
      { size: 1 },
    ),
  );

  test.for(["littleSpace", "diskFull"] as const)(
    "if the chosen machine's disk fills up while the operator reads the plan: %s",
    (condition) =>
      scenario(async ({ m1, fail, succeed }) => {
        const { message } = await fail({ ...LATEST, beforeYes: () => m1.conditions.add(condition) });
        expect(message).toMatch(/m1 .*space.*run the command again/);
        m1.conditions.clear();
        await succeed(LATEST);
      })(),
  );

  test(
    "if the member's program does not run on the chosen machine",
    scenario(async ({ m1, wait, fail, succeed }) => {
      m1.conditions.add("brokenProgram");
      expect((await fail(LATEST)).message).toMatch(
        /no data was changed: .*cannot run etcd; on m1, repair that/,
      );
      m1.conditions.clear();
      await wait(10);
      await succeed(LATEST);
    }),
  );

  test(
    "if the backup cannot be fetched",
    scenario(async ({ world, m1, fail, succeed }) => {
      const { message } = await fail({ ...LATEST, beforeYes: () => (m1.backups = []) });
      expect(message).toMatch(/cannot fetch.*repair that, and run the command again/);
      m1.backups = world.bucket;
      await succeed(LATEST);
    }),
  );

  test(
    "if the plan's generation is based on a response that the chosen machine cannot confirm",
    scenario(async ({ moveAll, fail, succeed }) => {
      await moveAll();
      const { message } = await fail({ beforeYes: (plan) => Object.assign(plan, { generation: 9 }) });
      expect(message).toContain("chosen machine cannot confirm; run the command again");
      expect(await succeed()).toContain("(generation 2)");
    }),
  );

  test(
    "if the revision turns out to be higher than the plan knew",
    scenario(async ({ wait, getLeader, fail, succeed }) => {
      const beforeYes = (): Promise<void> => {
        getLeader().propose({ revision: 2e12 });
        return wait(3);
      };
      const { message } = await fail({ ...LATEST, beforeYes });
      expect(message).toContain("higher than it seemed; run the command again");
      expect(await succeed(LATEST)).toContain("(generation 3)");
    }),
  );

  test(
    "if the chosen data turns out to be damaged",
    scenario(async ({ m1, moveAll, fail, succeed }) => {
      await moveAll();
      const beforeYes = (): void => {
        must(m1.volume.data, () => "m1 has no data").damage = "deep";
      };
      expect((await fail({ beforeYes })).message).toContain("has better data; run the command again");
      await succeed();
    }),
  );
});
