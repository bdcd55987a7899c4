import { describe, expect, test } from "vitest";
import { must } from "#lib/assert.ts";
import { followAdvice } from "#test/sim/agent/follow-advice.ts";
import { Operator } from "#test/sim/agent/operator.ts";
import { scenario } from "#test/sim/agent/script.ts";

const OTHERS = { gone: ["m2", "m3"] };
const NO_LOSS = "no acknowledged write will be lost";

describe("a recovery", () => {
  test.for(["light", "deep", "log"] as const)("uses a backup if all databases have %s damage", (kind) =>
    scenario(async ({ world, wait, succeed }) => {
      for (const host of world.hosts) host.damage(kind).powerOn();
      await wait(5);
      expect(await succeed()).toContain("from the backup of");
    })(),
  );

  test(
    "rescues a single member whose added voter never starts",
    scenario(
      async ({ getLeader, wait, succeed, keepsWrites }, first) => {
        const added = {
          id: "a",
          name: "",
          peerUrls: ["http://nowhere:2380"],
          clientUrls: [],
          isLearner: false,
        };
        getLeader().propose({ members: [...first.committed.members, added] });
        await wait(3);
        await succeed();
        expect(keepsWrites(first)).toBe(true);
      },
      { size: 1 },
    ),
  );

  test(
    "rescues a single member whose partner dies before any report lists it",
    scenario(
      async ({ world, operator, lose, succeed }, first) => {
        await operator.resize(2);
        const second = world.addHost().powerOn();
        await world.waitFor(() => second.member !== undefined, 10_000);
        world.service.isDown = true;
        await world.waitFor(() => first.committed.members[1]?.isLearner === false, 10_000);
        await lose(second);
        world.service.isDown = false;
        expect(await succeed({ gone: ["m2"] })).toContain("from its own data");
      },
      { size: 1 },
    ),
  );

  test(
    "prefers a survivor with a slow clock to a backup, and names the clock",
    scenario(async ({ m1, m2, m3, lose, succeed, keepsWrites }, first) => {
      m1.clockAheadMs = -900_000;
      await lose(m2, m3);
      expect(await succeed(OTHERS)).toContain("The clock of m1 is 15 minutes behind");
      expect(keepsWrites(first)).toBe(true);
    }),
  );

  test(
    "loses nothing if all machines return at new addresses, and one of them lags",
    scenario(async ({ m1, m2, wait, moveAll, succeed, keepsWrites }, first) => {
      m2.member?.campaign(true);
      m1.conditions.add("lagging");
      await wait(5);
      await moveAll();
      m1.conditions.clear();
      expect(await succeed()).toContain(NO_LOSS);
      expect(keepsWrites(first)).toBe(true);
    }),
  );

  test(
    "prefers a survivor to the backups that a restore has abandoned",
    scenario(async ({ world, m2, m3, moveAll, lose, succeed, becomeHealthy, keepsWrites }) => {
      const time = world.date;
      for (let count = 0; count < 2; count++) {
        await moveAll();
        await succeed();
        await becomeHealthy();
      }
      await succeed({ time });
      const restored = await becomeHealthy();
      await lose(m2, m3);
      expect(await succeed(OTHERS)).toContain("from its own data");
      expect(keepsWrites(restored)).toBe(true);
      expect(world.clusters.map(({ first }) => first.revision)).toEqual([1, 2e12, 3e12, 4e12, 5e12]);
    }),
  );

  test.for(["kept", "lost"])(
    "shows the age of a replaced machine's data and who is missing, if the registry is %s",
    (registry) =>
      scenario(
        async ({ world, m1, m2, m3, wait, lose, fail, succeed }) => {
          m1.powerOff();
          const m4 = world.addHost().powerOn();
          await wait(180);
          await lose(m2, m3, m4);
          if (registry === "lost") world.service.reset();
          m1.powerOn();
          await wait(15);
          const machines = registry === "lost" ? [m1] : [];
          const { output } = await fail({ machines });
          expect(output).toContain(
            `3 minutes ago, WILL BE LOST (${registry === "lost" ? "m2 and m3" : "m2, m3 and m4"} may have more)`,
          );
          await succeed({ machines, gone: ["m2", "m3", "m4"] });
        },
        { backups: "none" },
      )(),
  );

  test(
    "leaves out the machines that a shrink has removed",
    scenario(
      async ({ world, operator, m2, m3, lose, wait, succeed, becomeHealthy }) => {
        expect(await operator.resize(3)).toBeUndefined();
        await lose(m2, m3);
        // The agents of the removed machines take up to five seconds to restart.
        await wait(3);
        await succeed(OTHERS);
        const { hosts } = await becomeHealthy();
        expect([...hosts].map(({ name }) => name).toSorted()).toEqual(["m1", "m6", "m7"]);
        expect(world.host("m4").volume.aside).toEqual([]);
      },
      { size: 5 },
    ),
  );

  test(
    "goes on after Ctrl-C, and repeating the command succeeds",
    scenario(async ({ world, operator, m1, m2, m3, lose, onFreeze, fail, succeed }) => {
      m2.wipe().powerOn();
      await lose(m3);
      onFreeze(m1, () => operator.interrupt());
      await fail(OTHERS);
      expect(await succeed(OTHERS)).toContain("this command only watches");
      expect(await succeed(OTHERS)).toContain("Nothing to recover");
      expect(world.clusters).toHaveLength(2);
    }),
  );

  test(
    "stops a majority that was wrongly declared gone once there is a route, and keeps its data",
    scenario(async ({ world, operator, m1, m2, wait, succeed, becomeHealthy }, first) => {
      const heal = world.network.partition(m1, operator);
      await wait(3);
      await succeed(OTHERS);
      expect(world.leaders).toHaveLength(2);
      heal();
      expect(await becomeHealthy()).not.toBe(first);
      expect(m2.volume.aside[0]?.cluster).toBe(first);
    }),
  );
});

describe("a healthy cluster", () => {
  test(
    "goes back to a backup with one command, and backs up its present state first",
    scenario(async ({ world, succeed, keepsWrites }, first) => {
      await succeed({ time: world.date });
      expect(keepsWrites(first)).toBe(false);
      expect(world.bucket[1]?.last.write).toBeGreaterThanOrEqual(first.committed.write);
    }),
  );

  test(
    "keeps serving if the service shows the report of a recovery that it had held back",
    scenario(async ({ world, operator, m1, m2, wait, succeed }, first) => {
      world.network.partition(m1, operator);
      world.service.isDown = true;
      await wait(3);
      await succeed({ ...OTHERS, machines: [m1] });
      const { member } = m2;
      world.service.isDown = false;
      await wait(30);
      m1.destroy();
      await wait(60);
      expect(world.service.report?.replaces).toEqual([first.id]);
      expect(m2.member).toBe(member);
      await operator.adopt(first);
    }),
  );

  test.for(["replaced", "removed"] as const)(
    "keeps serving, also after a restart, if a forged report says that it was %s",
    (claim) =>
      scenario(async ({ world, operator, wait, getLeader }, first) => {
        const members = world.hosts.map(({ member }) => member);
        world.attacker.strike(claim);
        await wait(40);
        expect(members.map((member) => member?.isActive)).toEqual([true, true, true]);
        for (const host of world.hosts) host.powerOff().powerOn();
        world.attacker.strike(claim);
        await wait(10);
        expect(getLeader().data.cluster).toBe(first);
        expect(world.states.counts["attacker dialled"]).toBeGreaterThan(0);
        await operator.adopt(first);
      })(),
  );

  test(
    "is not recovered on the word of an impostor who has the secret but cannot call the machines",
    scenario(async ({ world, operator, m1, m2, m3, lose, wait, fail, succeed, getLeader }) => {
      world.attacker.poseAs(m2.volume.data);
      await lose(m2, m3);
      world.attacker.strike("removed");
      await wait(15);
      const { message, output } = await fail();
      expect(message).toMatch(/attacker:2384 answers, but has not called m1.*--machine/);
      expect(output).not.toContain("is stopping the members");
      expect(await succeed({ ...OTHERS, machines: [m1] })).toContain("(generation 2)");
      await operator.adopt(getLeader().data.cluster);
    }),
  );

  test(
    "gets its token back with `quorate adopt` if the service has called it deleted and then lost it",
    scenario(async ({ world, operator, wait }, first) => {
      for (const { volume } of world.hosts) void volume.memory.keep("deleted");
      world.service.reset();
      await wait(60);
      expect(world.service.report).toBeUndefined();
      await operator.adopt(first);
    }),
  );

  test.for(["machine is copied", "machine is off"])(
    "starts only one of two disks of a member whose %s",
    (state) =>
      scenario(async ({ world, m3, wait }) => {
        if (state === "machine is off") m3.powerOff();
        const copies = [world.addHost(), world.addHost()];
        for (const copy of copies) copy.powerOn().volume = m3.volume.copy();
        await wait(40);
        expect([m3, ...copies].filter(({ member }) => member !== undefined)).toHaveLength(1);
      })(),
  );

  test(
    "takes back a member at a new address that has slept while all its peers moved",
    scenario(async ({ m1, m2, m3, wait, becomeHealthy }, first) => {
      m3.moveTo();
      for (const host of [m1, m2]) {
        host.moveTo().powerOn();
        await wait(20);
      }
      m3.powerOn();
      expect(await becomeHealthy()).toBe(first);
      expect(first.committed.removedIds).toEqual([]);
    }),
  );

  test(
    "does not give a running member's slot to a copy of its disk from before all members moved",
    scenario(async ({ world, m3, wait }, first) => {
      const volume = m3.volume.copy();
      for (const host of world.hosts) {
        host.moveTo().powerOn();
        await wait(20);
      }
      world.addHost().powerOn().volume = volume;
      await wait(90);
      expect(first.committed.members.flatMap(({ peerUrls }) => peerUrls)).toContain(m3.url);
    }),
  );

  test(
    "does not replace a member that is paused for less than --replace-after",
    scenario(async ({ world, m3, wait }, first) => {
      m3.pausedUntilMs = world.time.now + 14_000;
      world.addHost().powerOn();
      await wait(60);
      expect(first.committed.removedIds).toEqual([]);
    }),
  );

  test(
    "fills a vacancy although another new machine fails at every start",
    scenario(async ({ world, m3, wait, lose }) => {
      world.addHost().powerOn().conditions.add("crashLoop");
      await lose(m3);
      await wait(30);
      expect(world.states.counts["learner removed"]).toBeGreaterThan(0);
      world.addHost().powerOn();
    }),
  );
});

describe("the plan's advice leads to a healthy cluster", () => {
  test(
    "if no agent answers",
    scenario(async ({ world, moveAll, fail, succeed }) => {
      world.service.reset();
      await moveAll();
      expect((await fail()).message).toContain("--machine");
      await succeed({ machines: world.hosts });
    }),
  );

  test(
    "if a silent majority has not been declared gone",
    scenario(async ({ m2, m3, lose, fail, succeed }) => {
      await lose(m2, m3);
      expect((await fail()).message).toContain("add --gone m2,m3");
      expect((await fail({ gone: ["m22"] })).message).toMatch(/add --gone m2,m3$/);
      await succeed(OTHERS);
    }),
  );

  test(
    "if a majority runs whose agents do not answer",
    scenario(async ({ world, operator, m1, wait, fail, succeed }) => {
      const heal = world.network.block((from, to) => from !== operator && (from === m1 || to === m1));
      const openPorts = world.network.block((_, to, port) => to !== m1 && port === "agent");
      await wait(5);
      expect((await fail(OTHERS)).message).toContain("open the agent's port");
      openPorts();
      expect(await succeed()).toContain("Nothing to recover");
      heal();
    }),
  );

  test(
    "if the certificates of a serving cluster have expired",
    scenario(async ({ world, fail, succeed }) => {
      for (const host of world.hosts) host.conditions.add("expired");
      expect((await fail()).message).toContain("renew any that has expired");
      for (const host of world.hosts) host.conditions.clear();
      expect(await succeed()).toContain("Nothing to recover");
    }),
  );

  test(
    "if the agents cannot ask their members",
    scenario(async ({ world, m1, onFreeze, fail, succeed }) => {
      for (const host of world.hosts) host.conditions.add("unreadable");
      expect((await fail()).message).toContain("renew it; to recover anyway, choose the data with --from");
      m1.powerOff().powerOn();
      for (const host of world.hosts) onFreeze(host, () => host.conditions.clear());
      world.network.block((_, __, port) => port === "member" && m1.volume.state.attemptedGeneration === 0);
      await world.time.sleep(5000);
      await succeed({ from: "m1" });
    }),
  );

  test(
    "if the survivor has too little space",
    scenario(async ({ world, m1, m2, m3, lose, fail, succeed }) => {
      m1.conditions.add("littleSpace");
      await lose(m2, m3);
      expect((await fail(OTHERS)).message).toContain("free that space");
      expect(world.recoveries.size).toBe(0);
      m1.conditions.clear();
      await succeed(OTHERS);
    }),
  );

  test(
    "if --from names no data",
    scenario(async ({ moveAll, fail, succeed }) => {
      await moveAll();
      expect((await fail({ from: "m9" })).message).toContain("choose one of m1, m2, m3");
      await succeed({ from: "m2" });
    }),
  );

  test(
    "if --from names damaged data, and there is no other",
    scenario(
      async ({ m1, wait, fail, succeed }) => {
        m1.damage("light").powerOn();
        await wait(3);
        expect((await fail({ from: "m1" })).message).toContain("leave out --from");
        await succeed();
      },
      { size: 1 },
    ),
  );

  test(
    "if no machine has data or knows the backups",
    scenario(
      async ({ world, m1, wait, fail, succeed }) => {
        m1.wipe().powerOn().backups = undefined;
        await wait(3);
        expect((await fail()).message).toContain("with the cluster's --backup-to");
        m1.powerOff().powerOn().backups = world.bucket;
        await succeed();
      },
      { size: 1 },
    ),
  );

  test(
    "if a restore finds no backups",
    scenario(
      async ({ m1, fail, succeed }) => {
        m1.backups = [];
        expect((await fail({ time: "latest" })).message).toContain("--backup-from");
        await succeed({ time: "latest", origin: { location: "s3://private" } });
      },
      { size: 1 },
    ),
  );

  test(
    "if a restore asks for a time before the first backup",
    scenario(async ({ world, fail, succeed }) => {
      const result = await fail({ time: 0 });
      expect(result.message).toContain("the oldest one is --time");
      await succeed(followAdvice(world, {}, result));
    }),
  );

  test.for(["m1", "m2"])("if two clusters serve, and the operator keeps that of %s", (from) =>
    scenario(async ({ world, operator, m1, wait, fail, succeed }) => {
      const heal = world.network.partition(m1, operator);
      await wait(3);
      await succeed(OTHERS);
      heal();
      const reconnect = world.network.block((a, b) => a !== operator && (a === m1 || b === m1));
      const machines = world.hosts;
      expect((await fail({ machines })).message).toContain("the cluster has split");
      const kept = world.host(from).volume.data?.cluster;
      await succeed({ machines, from, beforeYes: reconnect });
      expect(world.clusters.at(-1)?.recovery?.source?.cluster).toBe(kept);
    })(),
  );

  test(
    "if two clusters have accepted writes since they split",
    scenario(async ({ world, operator, m1, wait, moveAll, fail, succeed, becomeHealthy }) => {
      const heal = world.network.partition(m1, operator);
      await wait(3);
      await succeed(OTHERS);
      heal();
      await becomeHealthy();
      await moveAll();
      expect((await fail()).message).toMatch(/since they split.*--from m\d\/aside-0/);
      await succeed({ from: "m2/aside-0" });
    }),
  );

  test(
    "if the newest data is that of a removed member",
    scenario(
      async ({ world, operator, m1, m2, m3, wait, lose, fail, succeed }) => {
        m2.conditions.add("lagging");
        await wait(3);
        await operator.leave("m4", { force: true });
        await wait(10);
        await lose(m1, m3, world.host("m5"));
        m2.conditions.clear();
        await wait(20);
        const command = { gone: ["m1", "m3", "m5"] };
        expect((await fail(command)).message).toContain(
          "a member that was removed; choose with `quorate recover --from m4`",
        );
        await succeed({ ...command, from: "m4" });
      },
      { size: 5 },
    ),
  );
});

describe("the advice of an attempt that has ended leads to a healthy cluster", () => {
  test.for(["m1", "m2"])("if %s restarts while the operator reads the plan", (name) =>
    scenario(async ({ world, wait, moveAll, fail, succeed }) => {
      await moveAll();
      const beforeYes = (): Promise<void> => {
        world.host(name).powerOff().powerOn();
        return wait(3);
      };
      expect((await fail({ beforeYes })).message).toMatch(/has restarted.*run the command again/);
      await succeed();
    })(),
  );

  test(
    "if the quorum returns while the operator reads the plan",
    scenario(async ({ m2, m3, wait, fail, succeed }) => {
      for (const host of [m2, m3]) host.powerOff();
      await wait(3);
      const beforeYes = (): Promise<void> => {
        for (const host of [m2, m3]) host.powerOn();
        return wait(5);
      };
      expect((await fail({ ...OTHERS, beforeYes })).message).toContain("has a quorum again");
      expect(await succeed()).toContain("Nothing to recover");
    }),
  );

  test(
    "if the chosen machine cannot reach another agent",
    scenario(async ({ world, m1, m2, moveAll, fail, succeed }) => {
      await moveAll();
      const open = world.network.block((from, to) => from === m1 && to === m2);
      expect((await fail()).message).toContain("or stop `quorate join` on m2");
      m2.powerOff();
      await succeed();
      open();
      m2.powerOn();
    }),
  );

  test(
    "if a machine with better data is out of the operator's reach",
    scenario(async ({ world, operator, m1, m2, m3, wait, moveAll, fail, succeed, keepsWrites }, first) => {
      m2.conditions.add("lagging");
      await wait(3);
      m3.destroy();
      await moveAll();
      m2.conditions.clear();
      const open = world.network.block((from, to) => from === operator && to === m1);
      expect((await fail({ gone: ["m1", "m3"] })).message).toContain("on a machine that reaches m1");
      open();
      await succeed();
      expect(keepsWrites(first)).toBe(true);
    }),
  );

  test(
    "if a disk of the majority turns out to be damaged",
    scenario(async ({ m2, m3, moveAll, fail, succeed }) => {
      m3.destroy();
      await moveAll();
      const beforeYes = (): void => {
        must(m2.volume.data, () => "m2 has no data").damage = "deep";
      };
      expect((await fail({ beforeYes })).message).toContain("writes may now be lost; run the command again");
      expect(await succeed()).toContain("WILL BE LOST");
    }),
  );

  test.for([
    { gone: [], reason: "m3 does not answer" },
    { gone: ["m3"], reason: "another recovery has begun meanwhile" },
  ])(
    "if another attempt loses its chosen machine while the operator reads the plan: $reason",
    ({ gone, reason }) =>
      scenario(async ({ world, m1, m2, m3, moveAll, onFreeze, fail, succeed }) => {
        await moveAll();
        m3.powerOff();
        const beforeYes = async (): Promise<void> => {
          m3.powerOn();
          await world.time.sleep(10_000);
          onFreeze(m2, () => m3.destroy());
          await new Operator(world, "bob").recover({ from: "m3", attemptId: "0".repeat(32) });
        };
        const command = { time: "latest", machines: [m1, m2] } as const;
        expect((await fail({ ...command, gone, beforeYes })).message).toContain(
          `${reason}; run the command again`,
        );
        await succeed({ ...command, gone: ["m3"] });
      })(),
  );

  test(
    "if the backup turns out to be damaged",
    scenario(
      async ({ world, wait, fail, succeed }) => {
        // Wait for the second backup's first piece, because until then the first backup's pieces reach further.
        await wait(75);
        must(world.bucket[1], () => "there is no second backup").isDamaged = true;
        expect((await fail({ time: "latest" })).message).toContain("to skip that backup");
        await succeed({ time: "latest" });
      },
      { backupIntervalMs: 60_000 },
    ),
  );

  test(
    "if the present state cannot be backed up",
    scenario(async ({ m1, fail, succeed }) => {
      m1.conditions.add("bucketReadOnly");
      expect((await fail({ time: "latest" })).message).toContain("add --skip-backup");
      await succeed({ time: "latest", skipsBackup: true });
    }),
  );

  test(
    "if a restore fails after its own backup has become the latest",
    scenario(async ({ m1, wait, onFreeze, fail, succeed }) => {
      onFreeze(m1, () => m1.conditions.add("buildFails"));
      const { output, message } = await fail({ time: "latest" });
      const [, time = ""] = /from the backup of (\S+Z)/.exec(output) ?? [];
      expect(message).toContain(`--time ${time}`);
      m1.conditions.clear();
      await wait(10);
      expect(await succeed({ time: Date.parse(time) })).toContain(`from the backup of ${time}`);
    }),
  );

  test(
    "if a machine cannot record the attempt",
    scenario(async ({ m2, moveAll, fail, succeed }) => {
      await moveAll();
      m2.conditions.add("stateIsReadOnly");
      expect((await fail()).message).toMatch(/cannot freeze m2.*stop `quorate join` there/);
      m2.destroy();
      await succeed();
    }),
  );

  test(
    "if a frozen machine loses its disk",
    scenario(async ({ world, m1, m2, moveAll, onFreeze, fail, succeed }) => {
      await moveAll();
      onFreeze(m2, () => {
        m1.pausedUntilMs = world.time.now + 3000;
        world.time.after(1000, () => m2.wipe().powerOn());
      });
      expect((await fail()).message).toContain(
        "m2 is no longer frozen for this recovery; run the command again",
      );
      await succeed();
    }),
  );

  test(
    "if the build fails",
    scenario(async ({ world, m1, wait, moveAll, onFreeze, fail, succeed }) => {
      await moveAll();
      onFreeze(m1, () => m1.conditions.add("buildFails"));
      expect((await fail()).message).toContain("choose other data with `quorate recover --from`");
      // The thawed machines announce their new addresses again.
      await wait(10);
      await succeed({ from: "m2" });
      expect(world.clusters).toHaveLength(2);
    }),
  );

  test.for(["stopped", "restarted"])("if the chosen machine is %s", (how) =>
    scenario(async ({ m1, m2, wait, moveAll, onFreeze, fail, succeed }) => {
      await moveAll();
      onFreeze(m2, () => (how === "stopped" ? m1.agent?.stop.abort() : m1.powerOff().powerOn()));
      expect((await fail()).message).toMatch(new RegExp(`m1 was ${how}.*run the command again`));
      await wait(10);
      expect(await succeed()).toContain(NO_LOSS);
    })(),
  );

  test(
    "if the chosen machine moves before it has rejected an impostor's generation",
    scenario(async ({ world, operator, m1, m2, wait, moveAll, onFreeze, fail, succeed, getLeader }) => {
      await moveAll();
      world.attacker.poseAs(m2.volume.data);
      world.attacker.strike("removed");
      await wait(15);
      onFreeze(m1, () => world.time.after(1000, () => m1.moveTo().powerOn()));
      await fail();
      expect(world.recoveries.size).toBe(1);
      expect(await succeed({ machines: world.hosts })).toContain("(generation 2)");
      await operator.adopt(getLeader().data.cluster);
    }),
  );

  test(
    "if the chosen machine is lost",
    scenario(async ({ m1, m2, moveAll, onFreeze, fail, succeed }) => {
      await moveAll();
      onFreeze(m2, () => m1.destroy());
      expect((await fail()).message).toContain("if that machine is lost, add --gone m1");
      await succeed({ gone: ["m1"] });
    }),
  );

  test(
    "if the order is lost on its way",
    scenario(async ({ world, operator, moveAll, fail, succeed }) => {
      await moveAll();
      const beforeYes = (): unknown => world.time.after(1000, world.network.partition(operator));
      expect((await fail({ beforeYes })).message).toContain(
        "is not working on this plan; run the command again",
      );
      await succeed();
    }),
  );

  test(
    "if another operator's attempt supersedes it",
    scenario(async ({ world, operator, moveAll }) => {
      await moveAll();
      const results = await Promise.all([
        operator.recover({ from: "m1" }),
        new Operator(world, "bob").recover({ from: "m2" }),
      ]);
      expect(results.flatMap(({ error }) => error?.advice ?? [])).toEqual([
        "run `quorate status` to see its result",
      ]);
      expect(world.clusters).toHaveLength(2);
    }),
  );

  test.for(["repairs it", "gives it up"])("if the new member does not start, and the operator %s", (choice) =>
    scenario(async ({ m1, moveAll, fail, succeed }) => {
      await moveAll();
      m1.conditions.add("crashLoop");
      expect((await fail()).message).toMatch(/cannot open the log.*--gone m1/s);
      if (choice === "repairs it") return m1.conditions.clear();
      m1.destroy();
      await succeed({ gone: ["m1"] });
    })(),
  );

  test(
    "if a machine cannot join the new cluster",
    scenario(async ({ world, m3, moveAll, fail }) => {
      await moveAll();
      const open = world.network.block((from, _, port) => from === m3 && port === "member");
      expect((await fail()).message).toMatch(
        /no machine has joined for 120 s.*these are missing: m3.*they keep trying/,
      );
      open();
    }),
  );
});
