/** These rules take many minutes to have an effect, which is longer than the cluster of a random seed lives. */
import { describe, expect, test } from "vitest";
import { REPORT_INTERVAL_MS, SILENT_AFTER_MS } from "#discovery-api/signed/reported-health.ts";
import { scenario } from "#test/sim/agent/script.ts";
import type { World } from "#test/sim/agent/world.ts";

const MINUTE_MS = 60_000;
/**
 * The leader reports a change within this time. A follower takes longer, because it first waits to see whether the
 * report stays due.
 */
const AT_ONCE_MS = 45_000;
const AT_LAST_MS = REPORT_INTERVAL_MS + 2 * MINUTE_MS;

/** Waits, and then returns the token's state and the kind of its worst problem. */
async function readAfter({ time, service }: World, ms: number): Promise<string> {
  await time.sleep(ms);
  const { state = "unknown", findings: [worst] = [] } = service.verdict ?? {};
  return worst === undefined ? state : `${state} ${worst.code}`;
}

async function readDuring(world: World, ms: number): Promise<readonly string[]> {
  const shown = new Set<string>();
  for (let leftMs = ms; leftMs > 0; leftMs -= 5000) shown.add(await readAfter(world, 5000));
  return [...shown];
}

describe("a token", () => {
  test(
    "gets only the regular reports of a quiet cluster whose database grows",
    scenario(async ({ world }) => {
      world.service.reportCount = 0;
      expect(await readDuring(world, 20 * MINUTE_MS)).toEqual(["healthy"]);
      expect([3, 4]).toContain(world.service.reportCount);
    }),
  );

  test(
    "shows the majority's view while a member is cut off",
    scenario(
      async ({ world, m1 }) => {
        const heal = world.network.partition(m1);
        await world.time.sleep(AT_ONCE_MS + MINUTE_MS);
        expect(await readDuring(world, 2 * AT_LAST_MS)).toEqual(["degraded member_cut_off"]);
        heal();
      },
      { backupIntervalMs: MINUTE_MS },
    ),
  );

  test(
    "shows a lost quorum, and is not created again without one",
    scenario(async ({ world, m1, m2 }) => {
      for (const host of [m1, m2]) host.powerOff();
      await world.time.sleep(AT_ONCE_MS);
      expect(await readDuring(world, SILENT_AFTER_MS)).toEqual(["down member_unreachable"]);
      world.service.reset();
      expect(await readAfter(world, MINUTE_MS)).toBe("unknown");
      for (const host of [m1, m2]) host.powerOn();
    }),
  );

  test(
    "turns silent if all members are down",
    scenario(async ({ world }) => {
      for (const host of world.hosts) host.powerOff();
      expect(await readAfter(world, SILENT_AFTER_MS)).toBe("silent cluster_silent");
      for (const host of world.hosts) host.powerOn();
    }),
  );

  test(
    "shows an alarm while it lasts",
    scenario(async ({ world, getLeader }, cluster) => {
      cluster.alarms = [{ member: getLeader().id, type: "NOSPACE" }];
      expect(await readAfter(world, AT_ONCE_MS)).toBe("degraded alarm_nospace");
      cluster.alarms = [];
      expect(await readAfter(world, AT_ONCE_MS)).toBe("healthy");
    }),
  );

  test(
    "shows a failed backup, but gets no report for each good one",
    scenario(
      async ({ world }) => {
        for (const host of world.hosts) host.conditions.add("bucketReadOnly");
        expect(await readAfter(world, MINUTE_MS + AT_ONCE_MS)).toBe("degraded backup_failed");
        for (const host of world.hosts) host.conditions.clear();
        world.service.reportCount = 0;
        expect(await readAfter(world, 20 * MINUTE_MS)).toBe("healthy");
        expect(world.service.reportCount).toBeLessThanOrEqual(9);
        expect(world.service.report?.lastBackup).toBeGreaterThan(world.date - AT_LAST_MS);
      },
      { backupIntervalMs: MINUTE_MS },
    ),
  );

  test(
    "shows each outage of a flapping member, without a flood of reports",
    scenario(async ({ world, m3, wait }) => {
      for (let count = 0; count < 60; count++) {
        if (count === 30) world.service.reportCount = 0;
        m3.powerOff();
        expect(await readAfter(world, 20_000)).toBe("degraded member_unreachable");
        m3.powerOn();
        await wait(20);
      }
      expect(world.service.reportCount).toBeLessThanOrEqual(12);
    }),
  );

  test(
    "gets reports from a follower if the leader sends none",
    scenario(async ({ world, m1, m2, m3 }) => {
      m1.conditions.add("noReporter");
      await world.time.sleep(AT_LAST_MS);
      const other = world.service.report?.health?.by === m2.member?.id ? m3 : m2;
      expect(world.service.report?.health?.by).not.toBe(m1.member?.id);
      other.powerOff();
      await world.time.sleep(AT_ONCE_MS);
      expect(world.service.verdict?.findings.map(({ code }) => code)).toEqual([
        "member_unreachable",
        "cannot_report",
      ]);
      other.powerOn();
    }),
  );
});
