/** After a rollback of its disks, a cluster has two histories, and its backups may hold both. */
import { describe, expect, test } from "vitest";
import { must } from "#lib/assert.ts";
import { findAbandonment } from "#test/sim/agent/checkers/rollbacks-are-noticed.ts";
import { DiskSnapshot } from "#test/sim/agent/disk-snapshot.ts";
import type { Cluster } from "#test/sim/agent/etcd/cluster.ts";
import { type Script, scenario } from "#test/sim/agent/script.ts";

const LATEST = { time: "latest" } as const;
const MEMBERS_BEHIND = "Warning: The members lack writes that this backup has";

/** Takes a snapshot of the disks, runs `abandoned`, puts the disks back, and waits until the cluster serves again. */
async function rollBack({ world, wait }: Script, cluster: Cluster, abandoned: () => Promise<unknown>) {
  const snapshot = new DiskSnapshot(world, cluster);
  await abandoned();
  expect(snapshot.rollBackAll()).toBe(true);
  await wait(8);
}

function raiseTerm({ m1 }: Script): void {
  for (let count = 0; count < 3; count++) m1.member?.campaign(true);
}

async function backUpLater({ wait, operator }: Script): Promise<void> {
  await wait(30);
  expect((await operator.backUpNow()).backups).not.toEqual([]);
}

describe("if the abandoned history has the higher term", () => {
  test.for(["restore", "recover"])("%s still takes the backup from after the rollback", (command) =>
    scenario(
      async (script, cluster) => {
        const { world, m1, operator, succeed, getLeader } = script;
        await rollBack(script, cluster, async () => {
          raiseTerm(script);
          await operator.backUpNow();
          await script.wait(3);
        });
        await backUpLater(script);
        if (command === "recover") {
          await script.lose(m1);
          world.addHost().powerOn();
          await script.wait(5);
        }
        await succeed({ ...(command === "restore" && LATEST), confirmGone: () => true });
        const source = must(getLeader().data.cluster.recovery?.source, () => "nothing was restored");
        expect(findAbandonment(cluster, source.last)).toBeUndefined();
      },
      { size: 1 },
    )(),
  );
});

describe("a plan warns that its backup is from the abandoned history", () => {
  test(
    "if the serving members are behind it",
    scenario(async (script, cluster) => {
      await rollBack(script, cluster, () => backUpLater(script));
      expect(await script.succeed(LATEST)).toContain(MEMBERS_BEHIND);
    }),
  );

  test(
    "if the logs of a majority are behind it",
    scenario(async (script, cluster) => {
      await rollBack(script, cluster, () => {
        raiseTerm(script);
        return backUpLater(script);
      });
      await script.moveAll();
      expect(await script.succeed()).toContain(MEMBERS_BEHIND);
    }),
  );

  test(
    "if another destination has a later backup with a lower revision",
    scenario(
      async (script, cluster) => {
        const { m2, operator } = script;
        await rollBack(script, cluster, async () => {
          m2.conditions.add("bucketReadOnly");
          await backUpLater(script);
          m2.conditions.clear();
        });
        await operator.backUpNow();
        await script.wait(40);
        expect(await operator.readPlan(LATEST)).toMatch(/Warning: .*this state may be ABANDONED/i);
      },
      { backups: "local", pieceIntervalMs: 0 },
    ),
  );
});
