/** Continuous backup: chains that end, move or fall behind, their retention, and recoveries that use them. */
import { describe, expect, test } from "vitest";
import { must } from "#lib/assert.ts";
import type { Backup } from "#test/sim/agent/backups.ts";
import { findChainProblem } from "#test/sim/agent/checkers/chains-continue.ts";
import { parsePrintedRevision } from "#test/sim/agent/checkers/restores-are-exact.ts";
import { compact } from "#test/sim/agent/faults.ts";
import type { Host } from "#test/sim/agent/host.ts";
import type { Piece } from "#test/sim/agent/pieces.ts";
import type { Chain } from "#test/sim/agent/record-chain.ts";
import { type Script, scenario } from "#test/sim/agent/script.ts";

const LATEST = { time: "latest" } as const;
const DAY_MS = 86_400_000;
const ALONE = { size: 1 };

/** Waits until the bucket has exactly one chain, which keeps up, and returns that chain. */
async function awaitChain({ world }: Script, seconds = 60): Promise<Chain> {
  await world.waitFor(() => findChainProblem(world) === undefined, seconds * 1000);
  expect(findChainProblem(world)).toBeUndefined();
  return must(world.runningChains[0], () => "no chain runs");
}

function listPieces({ world }: Script, backup?: Backup): Piece[] {
  const folder = world.getPieces(world.bucket);
  return backup === undefined ? [...folder.pieces.values()] : folder.listChain(backup.listed);
}

function findOther({ world }: Script, { member }: Chain): Host {
  const other = world.hosts.find((host) => host !== member.host);
  return must(other, () => "there is only one machine");
}

/** Takes a backup on this machine alone, so that the others do not hear of it. */
async function backUpOn({ agent }: Host): Promise<void> {
  const { api, backupRequests } = must(agent, () => "the agent does not run");
  const request = { taken: [] };
  backupRequests.add(request);
  await api.backUp(request);
  backupRequests.delete(request);
}

async function listCodes({ operator }: Script): Promise<string[]> {
  const { findings } = await operator.status();
  return findings.map(({ code }) => code).filter((code) => code.startsWith("backup"));
}

describe("a new chain starts with one new backup", () => {
  test(
    "if the chain's machine dies",
    scenario(async (script) => {
      const { host } = (await awaitChain(script)).member;
      await script.lose(host);
      expect((await awaitChain(script)).member.host).not.toBe(host);
      await script.wait(60);
      expect(script.world.bucket).toHaveLength(2);
    }),
  );

  test(
    "if the auth revision changes",
    scenario(async (script, cluster) => {
      await awaitChain(script);
      cluster.authRevision += 1;
      expect((await awaitChain(script, 40)).upload.authRevisions.saved).toBe(cluster.authRevision);
      await script.wait(60);
      expect(script.world.bucket).toHaveLength(2);
    }),
  );

  test(
    "just as soon if the chain dies after several changes of the users",
    scenario(async (script, cluster) => {
      for (let change = 0; change < 3; change++) {
        await awaitChain(script, 120);
        cluster.authRevision += 1;
      }
      (await awaitChain(script, 120)).kill();
      await script.wait(30);
      expect(script.world.runningChains).toHaveLength(1);
      await awaitChain(script);
      expect(script.world.bucket).toHaveLength(5);
    }),
  );

  test(
    "if a compaction leaves a gap",
    scenario(async (script) => {
      const { world, m1, wait } = script;
      m1.conditions.add("watchFails");
      await wait(3);
      compact(world);
      m1.conditions.clear();
      await wait(12);
      expect(world.runningChains).toEqual([]);
      await awaitChain(script);
      expect(world.bucket).toHaveLength(2);
    }, ALONE),
  );

  test(
    "after 1,000 pieces",
    scenario(
      async (script) => {
        const { world } = script;
        const first = await awaitChain(script);
        await world.waitFor(() => first.progress.pieces >= 1000, 900_000);
        expect(world.bucket).toHaveLength(1);
        await script.wait(30);
        expect(world.bucket).toHaveLength(2);
        expect(await awaitChain(script)).not.toBe(first);
      },
      { ...ALONE, pieceIntervalMs: 200 },
    ),
  );
});

describe("a backup on another member takes the chain over without a gap", () => {
  /** Waits for the only chain, restores the last revision before its backup, and returns the chain. */
  async function awaitHandover(script: Script, seconds: number): Promise<Chain> {
    const chain = await awaitChain(script, seconds);
    expect(script.world.bucket).toHaveLength(2);
    const revision = must(chain.upload.backup, () => "the chain has no backup").listed.revision - 1;
    await script.succeed({ ...LATEST, revision });
    expect(script.getLeader().data.cluster.recovery?.source?.last.revision).toBe(revision);
    return chain;
  }

  test(
    "after `quorate backup now`",
    scenario(async (script) => {
      const { world, wait } = script;
      const first = await awaitChain(script);
      await wait(12);
      // The command asks the members one after the other, and only the first one takes a backup.
      await backUpOn(findOther(script, first));
      const taken = world.bucket.slice(1).map(({ listed }) => listed.name);
      for (const { agent } of world.hosts) await agent?.api.backUp({ taken });
      expect((await awaitHandover(script, 30)).member).not.toBe(first.member);
    }),
  );

  test(
    "even if nobody tells the chain's machine",
    scenario(async (script) => {
      const first = await awaitChain(script);
      await script.wait(12);
      await backUpOn(findOther(script, first));
      expect((await awaitHandover(script, 330)).member).not.toBe(first.member);
    }),
  );
});

test(
  "a chain whose backup another machine has removed is replaced",
  scenario(
    async (script) => {
      const other = findOther(script, await awaitChain(script));
      await backUpOn(other);
      await script.wait(1);
      await script.lose(other);
      expect(script.world.bucket).toContain((await awaitChain(script, 360)).upload.backup);
    },
    { backupKeep: 1 },
  ),
);

test(
  "an idle cluster stores neither pieces nor extra backups, and reports a small lag",
  scenario(async (script) => {
    const { world, wait, operator } = script;
    world.isIdle = true;
    await wait(15);
    const pieces = listPieces(script);
    await wait(200);
    expect(listPieces(script)).toHaveLength(pieces.length);
    expect(world.bucket).toHaveLength(1);
    expect((await operator.status()).backupLagMs).toBeLessThan(12_000);
    world.isIdle = false;
  }),
);

test(
  "chains that always crash cause fewer and fewer backups",
  scenario(async (script) => {
    const { world, wait } = script;
    for (const host of world.hosts) host.conditions.add("chainCrashes");
    await wait(600);
    expect(world.bucket.length).toBeLessThanOrEqual(7);
    for (const host of world.hosts) host.conditions.clear();
    await awaitChain(script, 600);
  }),
);

describe("a broken destination shows in the status until it is repaired", () => {
  test.for([
    ["bucketReadOnly", "backup_failed"],
    ["piecesDenied", "backup_lagging"],
    ["piecesHang", "backup_lagging"],
  ] as const)("%s as %s", ([condition, code]) =>
    scenario(async (script) => {
      const { m1, wait } = script;
      m1.conditions.add(condition);
      // The first repairs follow each other so quickly that their full backups keep the lag small.
      for (let count = 0; count < 90 && (await listCodes(script)).length === 0; count++) await wait(10);
      expect(await listCodes(script)).toEqual([code]);
      m1.conditions.clear();
      await awaitChain(script);
      await wait(120);
      expect(await listCodes(script)).toEqual([]);
    }, ALONE)(),
  );
});

test(
  "a clock that was a day ahead does not hide a later lag",
  scenario(async (script) => {
    const { m1, wait, operator } = script;
    m1.clockAheadMs = DAY_MS;
    await wait(45);
    m1.clockAheadMs = 0;
    m1.conditions.add("bucketHangs");
    await wait(60);
    expect((await operator.status()).backupLagMs ?? Infinity).toBeGreaterThan(50_000);
    m1.conditions.clear();
  }, ALONE),
);

describe("the backup from a failed restore on a machine that is cut off", () => {
  /** Returns a function that ends the partition. */
  async function backUpStaleData({ world, m3, operator, wait, fail }: Script): Promise<() => void> {
    const heal = world.network.partition(m3, operator);
    await wait(10);
    m3.conditions.add("buildFails");
    await fail({ ...LATEST, confirmGone: () => true });
    m3.conditions.clear();
    expect(world.bucket.at(-1)?.listed.isOfStoppedMember).toBe(true);
    return heal;
  }

  test(
    "does not hide the lag",
    scenario(async (script) => {
      const { m1, m2, wait } = script;
      await awaitChain(script);
      await wait(10);
      for (const host of [m1, m2]) host.conditions.add("bucketReadOnly");
      const heal = await backUpStaleData(script);
      await wait(120);
      expect(m1.readPieceStatus?.()?.lagMs).toBeGreaterThan(130_000);
      for (const host of [m1, m2]) host.conditions.clear();
      heal();
    }),
  );

  test(
    "does not delay the next backup",
    scenario(
      async (script) => {
        const { world } = script;
        const heal = await backUpStaleData(script);
        await world.waitFor(() => world.bucket.length === 3, 200_000);
        const [first = 0, , next = Infinity] = world.bucket.map(({ listed }) => listed.time);
        expect(next - first).toBeLessThan(105_000);
        heal();
      },
      { backupIntervalMs: 100_000, pieceIntervalMs: 0 },
    ),
  );
});

test(
  "after two days, only the chains of the two newest backups and of held backups stay",
  scenario(
    async (script) => {
      const { world, m1, wait, fail, becomeHealthy, operator } = script;
      await wait(12);
      m1.conditions.add("buildFails");
      await fail(LATEST);
      m1.conditions.clear();
      await becomeHealthy();
      for (const clockAheadMs of [0, 0, 3 * DAY_MS]) {
        m1.clockAheadMs = clockAheadMs;
        await (clockAheadMs === 0 ? operator.backUpNow() : wait(30));
        await wait(12);
      }
      const running = world.bucket.filter(({ listed }) => !listed.isOfStoppedMember);
      const hasPieces = running.map((backup) => listPieces(script, backup).length > 0);
      expect(hasPieces).toEqual([true, false, true, true]);
      m1.clockAheadMs = 0;
    },
    { ...ALONE, backupKeep: 10 },
  ),
);

test(
  "a chain stays while its backup is being uploaded",
  scenario(
    async (script) => {
      const { world, wait } = script;
      const first = await awaitChain(script);
      const slow = findOther(script, first);
      slow.conditions.add("backupIsSlow");
      const uploaded = backUpOn(slow);
      await wait(15);
      // After a minute, this backup goes ahead without the turn.
      await backUpOn(first.member.host);
      await wait(5);
      slow.conditions.clear();
      await uploaded;
      expect(world.states.counts["chain expired"]).toBeGreaterThan(0);
    },
    { backupKeep: 1 },
  ),
);

test.for(["damaged", "missing"])("a restore stops before a %s piece, and says why", (word) =>
  scenario(async (script) => {
    const { world, wait, succeed } = script;
    await wait(40);
    const piece = must(listPieces(script)[2], () => "there is no third piece");
    if (word === "damaged") piece.isDamaged = true;
    else world.getPieces(world.bucket).pieces.delete(piece.name);
    const output = await succeed(LATEST);
    expect(output).toMatch(new RegExp(`Warning: The backups only reach .* ${word}`));
    expect(parsePrintedRevision(output)).toBe((piece.arrivals[0]?.entries[0]?.revision ?? 0) - 1);
  }, ALONE)(),
);

test(
  "a restore to a time has the writes before it, and no later one",
  scenario(async ({ world, wait, succeed, getLeader }, cluster) => {
    await wait(12);
    const { revision } = cluster.committed;
    await wait(1);
    const time = world.date;
    await wait(20);
    await succeed({ time });
    expect(getLeader().data.cluster.recovery?.source?.last.revision).toBeGreaterThanOrEqual(revision);
  }),
);

describe("a recovery with one survivor", () => {
  const GONE = { confirmGone: () => true };

  test(
    "uses the pieces if the survivor is behind them",
    scenario(async (script) => {
      const { world, wait, lose, succeed } = script;
      const chain = await awaitChain(script);
      const survivor = world.hosts.find(({ member }) => member !== chain.member && !member?.isLeader);
      survivor?.powerOff();
      await wait(30);
      await lose(...world.hosts.filter((host) => host !== survivor));
      survivor?.powerOn();
      await wait(3);
      const output = await succeed(GONE);
      expect(output).toContain("with its pieces");
      expect(parsePrintedRevision(output)).toBe(chain.progress.revision);
    }),
  );

  test(
    "uses the survivor's data if that is current",
    scenario(async (script, cluster) => {
      const { m1, m2, wait, lose, succeed, keepsWrites } = script;
      await wait(30);
      await lose(m1, m2);
      expect(await succeed(GONE)).toContain("from its own data");
      expect(keepsWrites(cluster)).toBe(true);
    }),
  );
});

describe("when its member ends, a chain", () => {
  test.for(["stop", "crash"])("stores the last writes after a %s", (how) =>
    scenario(async (script, cluster) => {
      const { world, m1, wait } = script;
      const chain = await awaitChain(script);
      await world.waitFor(() => chain.progress.pieces === 2, 60_000);
      await wait(3);
      world.isIdle = true;
      await wait(1);
      if (how === "stop") m1.agent?.stop.abort();
      else m1.member?.exit(137);
      await wait(2);
      expect(world.getPieces(world.bucket).getStoredRevision(cluster.id)).toBe(cluster.committed.revision);
      expect(chain.isRunning).toBe(false);
      world.isIdle = false;
    }, ALONE)(),
  );

  test(
    "holds up a stop for five seconds at most, and logs the unsaved revisions",
    scenario(async (script) => {
      const { world, m1, wait } = script;
      await awaitChain(script);
      m1.conditions.add("piecesHang");
      await wait(3);
      const { agent } = m1;
      agent?.stop.abort();
      await wait(5.1);
      expect(agent?.process.isAlive).toBe(false);
      expect(world.trace.lines.join("\n")).toMatch(/could not store the last writes.*: \d+ to \d+/);
      m1.conditions.clear();
    }, ALONE),
  );
});

test(
  "a member that crashes every ten seconds still gets backups, and knows its lag",
  scenario(async (script) => {
    const { world, m1, wait } = script;
    await awaitChain(script);
    for (let count = 0; count < 5; count++) {
      m1.member?.exit(137);
      await world.waitFor(() => m1.member?.serves === true, 60_000);
      await wait(10);
      expect(m1.readPieceStatus?.()?.lagMs).toBeDefined();
    }
    expect(world.bucket.length).toBeGreaterThan(1);
  }, ALONE),
);

test.for(["a piece", "everything"])("the next listing notices that %s was deleted", (what) =>
  scenario(async (script) => {
    const { world, wait, operator } = script;
    const first = await awaitChain(script);
    await wait(40);
    const deleted = what === "a piece" ? listPieces(script).slice(1, 2) : listPieces(script);
    for (const { name } of deleted) world.getPieces(world.bucket).pieces.delete(name);
    if (what === "everything") world.bucket.length = 0;
    for (const host of world.hosts) host.conditions.add("backupIsSlow");
    await wait(300);
    expect((await operator.status()).backupLagMs ?? Infinity).toBeGreaterThan(300_000);
    for (const host of world.hosts) host.conditions.clear();
    expect(await awaitChain(script)).not.toBe(first);
  })(),
);

test(
  "a revision that a lost machine has not stored comes from the next backup",
  scenario(async (script, cluster) => {
    await script.lose((await awaitChain(script)).member.host);
    await script.wait(5);
    const { revision } = cluster.committed;
    await awaitChain(script);
    await script.becomeHealthy();
    expect(await script.succeed({ ...LATEST, revision })).toContain("without its later writes");
    expect(script.getLeader().data.cluster.recovery?.source?.last.revision).toBe(revision);
  }),
);

test(
  "a destination that is back after a long outage gets a backup within a minute",
  scenario(async (script) => {
    const { world, m1, wait } = script;
    m1.conditions.add("bucketReadOnly");
    m1.member?.exit(137);
    await wait(500);
    m1.conditions.clear();
    await wait(60);
    expect(world.bucket).toHaveLength(2);
  }, ALONE),
);
