/** The agent outlives a member that crashes at every start, says why, and still takes orders. */

import { describe, expect, test } from "vitest";
import { judgeReport } from "#discovery-api/signed/reported-health.ts";
import { must } from "#lib/assert.ts";
import type { Host } from "#test/sim/agent/host.ts";
import { scenario } from "#test/sim/agent/script.ts";

const readStatus = (host: Host) => must(host.agent, () => `${host.name} has no agent`).api.status();

function crashAtEveryStart(...hosts: readonly Host[]): void {
  for (const { volume, member } of hosts) {
    must(volume.data, () => "there is no data").crashesEtcd = true;
    member?.exit(2);
  }
}

function restartWith(version: string, ...hosts: readonly Host[]): void {
  for (const host of hosts) Object.assign(host.powerOff(), { version }).powerOn();
}

test(
  "a member that was killed once is back within two seconds, and leaves no trace",
  scenario(async ({ world, m2, wait }) => {
    const { instance } = await readStatus(m2);
    m2.member?.exit(137);
    await wait(2);
    expect(await readStatus(m2)).toMatchObject({
      instance,
      failure: undefined,
      member: { role: "follower" },
    });
    expect(JSON.stringify(world.service.history)).not.toContain("has failed");
  }),
);

test.for(["crashLoop", "diskFull"] as const)(
  "with %s, the agent backs off, reports the error, and forgets it once the member serves",
  (condition) =>
    scenario(async ({ m2, wait }) => {
      const { instance } = await readStatus(m2);
      m2.conditions.add(condition);
      m2.member?.exit(1);
      await wait(120);
      const { failure } = await readStatus(m2);
      expect(failure).toMatchObject({ problem: "cannot open the log", exitCode: 1 });
      expect(failure?.advice).toContain("`quorate restart --name");
      expect(failure?.forMs).toBeGreaterThan(119_000);
      expect(failure?.attempts).toBeGreaterThan(8);
      expect(failure?.attempts).toBeLessThan(15);
      m2.conditions.clear();
      await wait(20);
      expect(await readStatus(m2)).toMatchObject({ instance, failure: undefined });
    })(),
);

test(
  "a failure stays while the member runs again without serving, but no longer explains that",
  scenario(async ({ operator, m1, m2, m3, wait }) => {
    for (const host of [m2, m3]) host.powerOff();
    m1.member?.exit(137);
    await wait(20);
    expect(await readStatus(m1)).toMatchObject({ activity: { type: "running" }, failure: { exitCode: 137 } });
    const { rows } = await operator.status();
    expect(rows[0]).toMatchObject({ name: "m1", health: "no-quorum", error: undefined });
    for (const host of [m2, m3]) host.powerOn();
  }),
);

describe("while all members crash at every start", () => {
  test(
    "the token shows their error",
    scenario(async ({ world, wait, succeed }) => {
      crashAtEveryStart(...world.hosts);
      await wait(30);
      const message: unknown = expect.stringContaining(
        '"kind":"no-quorum","reason":"its member has failed: panic: tocommit is out of range"',
      );
      const announced = { message };
      expect(world.service.state).toMatchObject({
        signed: { announcements: [announced, announced, announced] },
      });
      await succeed();
    }),
  );

  // The pauses end after about 0, 1, 3, 7, 15, 30 and 45 seconds.
  test.for([0, 1, 3, 14, 16, 40])("recover loses nothing, %i seconds after the first crash", (seconds) =>
    scenario(async ({ world, wait, succeed, keepsWrites }, first) => {
      crashAtEveryStart(...world.hosts);
      await wait(seconds);
      await succeed();
      expect(keepsWrites(first)).toBe(true);
    })(),
  );

  test(
    "restore carries out a plan that the operator has read for a minute",
    scenario(async ({ world, wait, succeed }) => {
      crashAtEveryStart(...world.hosts);
      const output = await succeed({ time: "latest", beforeYes: () => wait(60) });
      expect(output).toContain("has 3 of 3 members");
    }),
  );
});

test(
  "recover does not choose a machine whose member fails, if another has the same data",
  scenario(async ({ m1, m2, m3, lose, wait, succeed }) => {
    m1.conditions.add("crashLoop");
    m1.member?.exit(1);
    await lose(m3);
    await wait(10);
    const recovery = succeed({ gone: ["m3"] });
    await wait(20);
    expect(m2.member?.isLeader).toBe(true);
    m1.conditions.clear();
    await recovery;
  }),
);

test.for(["crashes", "is damaged"])("a member that %s can leave, and its agent then ends", (kind) =>
  scenario(
    async ({ m3, operator, wait }, first) => {
      if (kind === "crashes") crashAtEveryStart(m3);
      else m3.damage("light").powerOn();
      await wait(40);
      expect(m3.rejection).toBeUndefined();
      expect((await readStatus(m3)).activity.type).toBe("failed");
      await operator.leave("m3", {});
      expect(first.committed.members).toHaveLength(2);
      await wait(30);
      expect(m3.rejection).toBe("member_removed");
      m3.destroy();
    },
    { rejoin: false },
  )(),
);

describe("a member with another version of etcd", () => {
  test.for([
    ["3.4.23", "too old"],
    ["3.7.1", "too new"],
  ] as const)("does not start with %s, and starts once that is corrected", ([version, words]) =>
    scenario(async ({ m2, wait }) => {
      restartWith(version, m2);
      await wait(30);
      const { failure, member } = await readStatus(m2);
      expect({ member, exitCode: failure?.exitCode }).toEqual({});
      expect(failure?.problem).toContain(words);
      m2.version = "3.5.30";
    })(),
  );

  test(
    "is restored to the older version if all machines have it",
    scenario(async ({ world, wait, succeed, getLeader }) => {
      restartWith("3.4.23", ...world.hosts);
      await wait(20);
      expect(await succeed({ time: "latest" })).toContain("has 3 of 3 members");
      expect(getLeader().version).toBe("3.4.23");
    }),
  );
});

test(
  "a member that keeps crashing is not healthy in between, neither in the status nor in the report",
  scenario(
    async ({ world, m1, wait, operator }) => {
      const listCodes = async (): Promise<string[]> => {
        const messages = { report: world.service.report, reportedAt: world.date, announcements: [] };
        const verdicts = [await operator.status(), judgeReport(messages, world.date)];
        return verdicts.flatMap(({ findings }) => findings.map(({ code }) => code));
      };
      for (let count = 0; count < 3; count++) {
        expect(await listCodes()).toEqual([]);
        m1.member?.exit(137);
        await wait(20);
      }
      expect(await listCodes()).toEqual(["member_crashing", "member_crashing"]);
      expect((await readStatus(m1)).crashes?.count).toBe(3);
      await wait(600);
      expect(await listCodes()).toEqual([]);
    },
    { size: 1 },
  ),
);
