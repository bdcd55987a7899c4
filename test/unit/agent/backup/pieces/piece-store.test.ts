import { describe, expect, test } from "vitest";
import { encodeRecord } from "#agent/backup/pieces/piece-format.ts";
import {
  chooseListed,
  describeReach,
  explainShortfall,
  findBackup,
  findContinuousRange,
} from "#agent/rules/backups/restore-target.ts";
import { GENERATION_REVISIONS } from "#agent/rules/lineage.ts";
import type { RestoreTarget } from "#agent/rules/recovery/recovery-request.ts";
import { deriveBackupKeys } from "#backup/backup-format.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { must } from "#lib/assert.ts";
import { MemoryDestination } from "#test/unit/backup/memory-destination.ts";
import { encodeEvents, getArrival, KEYS, putEvent, START, StoredChains, toRecord } from "./stored-chain.ts";

const LATEST = { time: "latest" } as const;
const DAY_MS = 86_400_000;

/** A backup at revision 10, whose pieces overlap it and reach revision 40. */
async function storeChain(keys = KEYS) {
  const destination = new MemoryDestination();
  const stored = new StoredChains(destination, keys);
  const backup = await stored.addBackup(10);
  await stored.addPiece(backup, 9, 20);
  await stored.addPiece(backup, 21, 30);
  await stored.addPiece(backup, 31, 40);
  const findPiece = (part: string): string =>
    must(
      [...destination.files.keys()].find((name) => name.includes(part)),
      () => `no file has ${part}`,
    );
  return { destination, files: destination.files, stored, backup, findPiece };
}

async function plan({ backups, pieces }: StoredChains, target: RestoreTarget) {
  const listed = await pieces.addReach(await backups.list(), { target, readsPieces: true });
  const backup = must(findBackup(listed, target), () => "no backup is early enough");
  const revision = backup.reach?.revision ?? backup.revision;
  return { from: backup.revision, revision, shortfall: explainShortfall(backup, listed, target) };
}

test.for([
  [LATEST, 40],
  [{ time: getArrival(10) }, 10],
  [{ time: getArrival(25) - 1 }, 24],
  [{ time: getArrival(25) }, 25],
  [{ time: getArrival(30) + 999 }, 30],
  [{ time: getArrival(99) }, 40],
  [{ ...LATEST, revision: 10 }, 10],
  [{ ...LATEST, revision: 11 }, 11],
  [{ ...LATEST, revision: 30 }, 30],
] as const)("a restore to %j reaches revision %i", async ([target, revision]) => {
  const { stored } = await storeChain();
  expect(await plan(stored, target)).toEqual({ from: 10, revision, shortfall: undefined });
});

test.for([
  [40, 10],
  [41, 41],
] as const)(
  "with the next backup at revision %i, the continuous range begins at %i",
  async ([next, first]) => {
    const { stored } = await storeChain();
    await stored.addPiece(await stored.addBackup(next), next + 1, 50);
    const listed = await stored.pieces.addReach(await stored.backups.list(), {});
    expect(findContinuousRange(listed)).toEqual({ from: getArrival(first), to: getArrival(50) });
  },
);

test("revisions that have arrived together are split by their number, but never by time", async () => {
  const { stored, backup } = await storeChain();
  await stored.addPiece(
    backup,
    41,
    43,
    toRecord(43, putEvent("a", 41), putEvent("b", 42), putEvent("c", 43)),
  );
  expect(await plan(stored, { ...LATEST, revision: 42 })).toMatchObject({ revision: 42 });
  expect(await plan(stored, { time: getArrival(42) })).toMatchObject({ revision: 40 });
});

test("of several backups with one revision, the oldest is rewound, because the others may be compacted", async () => {
  const { stored } = await storeChain();
  const oldest = await stored.addBackup(90);
  await stored.addBackup(90, { time: getArrival(200) });
  const target = { ...LATEST, revision: 47 };
  const listed = await stored.pieces.addReach(await stored.backups.list(), { target });
  expect(findBackup(listed, target)?.name).toBe(oldest.name);
});

describe("after another cluster has been adopted in place of the first one", () => {
  const ADOPTED = { clusterId: "c2", generation: 2 };

  test("a revision that only the adopted cluster has comes from its first backup", async () => {
    const { stored } = await storeChain();
    await stored.addBackup(90, ADOPTED);
    const planned = await plan(stored, { ...LATEST, revision: 47 });
    expect(planned).toEqual({ from: 90, revision: 47, shortfall: undefined });
  });

  test("the first cluster never supplies a revision that the adopted one has not reached", async () => {
    const { stored } = await storeChain();
    await stored.addBackup(90);
    await stored.addBackup(45, { ...ADOPTED, time: getArrival(100) });
    expect(await plan(stored, { ...LATEST, revision: 47 })).toMatchObject({ from: 45, revision: 45 });
  });

  test("a revision that both have gets a warning, and a time does not", async () => {
    const { stored } = await storeChain();
    await stored.addBackup(90, ADOPTED);
    const { shortfall } = await plan(stored, { ...LATEST, revision: 25 });
    expect(shortfall).toMatch(/revision 25 of an EARLIER cluster .*generation 2.* begin at revision 90 /);
    expect((await plan(stored, { time: getArrival(25) })).shortfall).toBeUndefined();
  });
});

test("a recovered cluster has none of its predecessor's revisions", async () => {
  const { stored } = await storeChain();
  await stored.addBackup(2 * GENERATION_REVISIONS, { clusterId: "c2", generation: 2, time: getArrival(90) });
  expect((await plan(stored, { ...LATEST, revision: 25 })).shortfall).toBeUndefined();
  expect(await plan(stored, { ...LATEST, revision: 47 })).toMatchObject({ from: 10, revision: 40 });
});

describe("a chain ends before a piece that is", () => {
  type Chain = Awaited<ReturnType<typeof storeChain>>;
  const move = ({ files }: Chain, from: string, to: string): void => {
    files.set(
      to,
      must(files.get(from), () => `${from} is missing`),
    );
    files.delete(from);
  };
  const FAULTS: readonly (readonly [string, (chain: Chain, name: string) => unknown, RegExp])[] = [
    ["missing", ({ files }, name) => files.delete(name), /revisions 21 to 30 are missing/],
    ["overlapped", ({ stored, backup }) => stored.addPiece(backup, 30, 33), /overlap at revision 30/],
    ["changed", ({ files }, name) => files.get(name)?.fill(0, 60, 70), /-r21-r30-.* is damaged/],
    [
      "cut off",
      ({ files }, name) => files.set(name, files.get(name)?.subarray(0, -1) ?? Buffer.of()),
      /is damaged/,
    ],
    ["renamed", (chain, name) => move(chain, name, name.replace("-r30-", "-r29-")), /21 to 30 are missing/],
    [
      "swapped with the next one",
      (chain, name) => {
        const next = chain.findPiece("-r31-");
        move(chain, name, "kept");
        move(chain, next, name);
        move(chain, "kept", next);
      },
      /-r21-r30-.* is damaged/,
    ],
    [
      "taken from another backup's chain",
      async (chain, name) => {
        chain.files.delete(name);
        await chain.stored.addPiece({ ...chain.backup, time: START }, 21, 30);
        const foreign = chain.findPiece("-r21-");
        move(chain, foreign, name.replace(/[^/]+$/, foreign.replace(/.*\//, "")));
      },
      /21 to 30 are missing/,
    ],
  ];

  test.for(FAULTS)("%s", async ([, cause, problem]) => {
    const chain = await storeChain();
    await cause(chain, chain.findPiece("-r21-"));
    const { revision, shortfall } = await plan(chain.stored, LATEST);
    expect(revision).toBe(20);
    expect(shortfall).toMatch(/^the backups only reach revision 20 \(2026-01-31T08:00:20Z\), because /);
    expect(shortfall).toMatch(problem);
    // What comes before the fault is still good.
    expect(await plan(chain.stored, { time: getArrival(15) })).toMatchObject({
      revision: 15,
      shortfall: undefined,
    });
    expect(await plan(chain.stored, { ...LATEST, revision: 20 })).toMatchObject({ shortfall: undefined });
    await expect(chain.stored.pieces.read(chain.backup, 40, () => undefined)).rejects.toThrow(
      "end at revision 20 instead of 40",
    );
  });

  test("the last one, and has a wrong name", async () => {
    const chain = await storeChain();
    const name = chain.findPiece("-r31-");
    move(chain, name, name.replace("-r40-", "-r41-"));
    expect(await plan(chain.stored, LATEST)).toMatchObject({
      revision: 30,
      shortfall: expect.stringContaining("was renamed, or belongs to another backup"),
    });
  });
});

test.for(["list", "get"] as const)(
  "the full backup can be restored if the destination denies `%s` for pieces",
  async (method) => {
    const { stored, destination } = await storeChain();
    const original = destination[method].bind(destination);
    Object.assign(destination, {
      [method](name: string) {
        if (name.startsWith("pieces-")) throw new Error("Access Denied");
        return original(name);
      },
    });
    expect(await plan(stored, LATEST)).toMatchObject({
      revision: 10,
      shortfall: expect.stringMatching(/because quorate cannot .*Access Denied$/),
    });
  },
);

test("an earlier backup's pieces are used while they get further than those of the closest backup", async () => {
  const { stored, files, findPiece } = await storeChain();
  const next = await stored.addBackup(25);
  expect(await plan(stored, LATEST)).toMatchObject({ from: 10, revision: 40 });
  expect(await plan(stored, { time: getArrival(33) })).toMatchObject({ from: 10, revision: 33 });
  expect(await plan(stored, { time: next.time })).toMatchObject({ from: 25, revision: 25 });
  await stored.addPiece(next, 26, 35);
  expect(await plan(stored, { time: getArrival(33) })).toMatchObject({ from: 25, revision: 33 });
  files.get(findPiece("-r31-r40-"))?.fill(0, 60, 70);
  expect(await plan(stored, LATEST)).toMatchObject({ from: 25, revision: 35, shortfall: undefined });
});

test("no listed backup reaches beyond the target, in case the plan cannot use the best one", async () => {
  const { stored } = await storeChain();
  await stored.addPiece(await stored.addBackup(25), 26, 40);
  const query = { target: { time: getArrival(33) } };
  const listed = await stored.pieces.addReach(await stored.backups.list(), query);
  expect(listed.map(({ reach }) => reach?.revision)).toEqual([25, 30]);
});

test("a backup's own time needs no piece, but the earlier pieces remain a fallback in case it is damaged", async () => {
  const { stored } = await storeChain();
  const named = await stored.addBackup(30);
  await stored.addPiece(named, 31, 40);
  const query = { target: { time: named.time }, readsPieces: true };
  const listed = await stored.pieces.addReach(await stored.backups.list(), query);
  expect(listed.map(({ reach }) => reach?.revision)).toEqual([undefined, 30]);
});

test("a moment between the end of a chain and the next backup needs a revision, unless the cluster was idle", async () => {
  const [busy, idle] = await Promise.all([storeChain(), storeChain()]);
  await busy.stored.addBackup(60);
  await idle.stored.addBackup(40, { time: getArrival(60) });
  const target = { time: getArrival(50) };
  expect((await plan(busy.stored, target)).shortfall).toMatch(
    /revision 40 .*revisions 41 to 60 have no times, but --revision .* 2026-01-31T08:01:00Z$/,
  );
  expect(await plan(busy.stored, { ...LATEST, revision: 50 })).toEqual({ from: 60, revision: 50 });
  expect(await plan(busy.stored, { ...LATEST, revision: 40 })).toEqual({ from: 10, revision: 40 });
  expect((await plan(idle.stored, target)).shortfall).toBeUndefined();
});

test("a time within a span in which the recording was held up is doubtful, but a revision is not", async () => {
  const { stored, backup } = await storeChain();
  const late = {
    since: getArrival(40),
    time: getArrival(60),
    revision: 41,
    body: encodeEvents(putEvent("a", 41)),
  };
  await stored.pieces.add(
    backup,
    { ...backup, ...late, firstRevision: 41 },
    encodeRecord({ type: "events", ...late }),
  );
  expect(await plan(stored, { time: getArrival(50) })).toMatchObject({
    revision: 40,
    shortfall: expect.stringContaining("held up from 2026-01-31T08:00:40Z to 2026-01-31T08:01:00Z"),
  });
  for (const target of [{ time: getArrival(42) }, { ...LATEST, revision: 40 }])
    expect(await plan(stored, target)).toMatchObject({ revision: 40, shortfall: undefined });
});

test("if two machines' chains disagree about a time, the one without a later write wins", async () => {
  const [right, slow] = await Promise.all([storeChain(), storeChain()]);
  const query = { target: { time: getArrival(25) }, readsPieces: true };
  const [exact] = await right.stored.pieces.addReach([right.backup], query);
  const [ahead] = await slow.stored.pieces.addReach([slow.backup], {
    ...query,
    target: { time: getArrival(35) },
  });
  const both = [
    { ...slow.backup, ...ahead, time: getArrival(11) },
    { ...right.backup, ...exact },
  ];
  for (const listed of [both, both.toReversed()])
    expect(findBackup(listed, query.target)?.reach?.revision).toBe(25);
});

test("a time after a cluster's last backup is doubtful if a restore has followed", async () => {
  const { stored } = await storeChain();
  await stored.addBackup(2e12, { clusterId: "c2", generation: 2, time: getArrival(90) });
  expect((await plan(stored, { time: getArrival(70) })).shortfall).toContain(
    "this state may have been replaced",
  );
});

describe("the backup of a stopped member", () => {
  const STOPPED = { isOfStoppedMember: true, time: getArrival(30) + 500 };

  test.for([
    ["the previous backup", 5, 1],
    ["the previous backup's pieces", 15, 1],
    ["a recovery", 15, 0],
  ] as const)("is only restored by its own time if it is behind %s", async ([, revision, generation]) => {
    const { stored } = await storeChain();
    const stale = { ...STOPPED, generation, clusterId: `c${generation}` };
    // Each failed restore leaves such a backup.
    for (let attempt = 0; attempt < 4; attempt++)
      await stored.addBackup(revision, { ...stale, time: stale.time + attempt * 1000 });
    expect(await plan(stored, { time: getArrival(35) })).toMatchObject({ from: 10, revision: 35 });
    expect(await plan(stored, { time: getArrival(30) })).toMatchObject({ from: revision, revision });
  });

  test("does not hide the latest pieces if its log is ahead of its database", async () => {
    const { stored } = await storeChain();
    await stored.addBackup(9, { ...STOPPED, lastEntry: { term: 2, index: 12 } });
    expect(await plan(stored, LATEST)).toMatchObject({ from: 10, revision: 40 });
  });

  test("is restored if it has the newest data", async () => {
    const { stored } = await storeChain();
    await stored.addBackup(45, { isOfStoppedMember: true });
    for (const target of [LATEST, { time: getArrival(50) }])
      expect(await plan(stored, target)).toMatchObject({ from: 45, revision: 45 });
  });

  test("does not make the cluster look idle after the end of a chain", async () => {
    const { stored } = await storeChain();
    await stored.addBackup(40, { ...STOPPED, time: getArrival(55) });
    const listed = await stored.pieces.addReach(await stored.backups.list(), {});
    const target = { time: getArrival(50) };
    const chosen = chooseListed(listed, target, "here", "--time");
    expect.soft(findContinuousRange(listed)?.to).toBe(getArrival(40));
    expect.soft(explainShortfall(chosen, listed, target, [58])).toMatch(/has reached revision 58$/);
    await stored.addBackup(60);
    expect((await plan(stored, target)).shortfall).toMatch(/revisions 41 to 60 have no times/);
  });

  test.for([
    [15, true],
    [40, false],
  ] as const)(
    "with revision %i leaves a doubt about the time before a restore: %s",
    async ([revision, warns]) => {
      const { stored } = await storeChain();
      await stored.addBackup(revision, { ...STOPPED, time: getArrival(80) });
      await stored.addBackup(2e12, { clusterId: "c2", generation: 2, time: getArrival(90) });
      const { shortfall } = await plan(stored, { time: getArrival(70) });
      expect(shortfall !== undefined).toBe(warns);
    },
  );

  test("is not used for a revision that the pieces reach, because it may hold later writes", async () => {
    const { stored } = await storeChain();
    await stored.addBackup(30, STOPPED);
    expect(await plan(stored, { ...LATEST, revision: 30 })).toMatchObject({ from: 10, revision: 30 });
  });

  test("is never described by its time alone", async () => {
    const { stored } = await storeChain();
    expect(describeReach(await stored.addBackup(15, STOPPED))).toContain("may have been behind");
  });

  test("cannot be renamed to look like a regular backup", async () => {
    const { stored, files } = await storeChain();
    const { name } = await stored.addBackup(15, STOPPED);
    files.set(name.replace("-stopped", ""), Buffer.of());
    files.delete(name);
    expect(await stored.backups.list()).toMatchObject([{ revision: 10 }]);
  });
});

test("a revision that the backups do not reach is rejected, with one that works", async () => {
  const { stored, backup } = await storeChain();
  const target = { ...LATEST, revision: 400 };
  const listed = await stored.pieces.addReach([backup], { target });
  expect(() => chooseListed(listed, target, "here", "--time")).toThrow(
    /not revision 400; .*use --revision 40$/,
  );
});

test("a stray copy of a piece is ignored", async () => {
  const { stored, files, findPiece } = await storeChain();
  files.set(findPiece("-r31-").replace(".piece", " (1).piece"), Buffer.of());
  expect(await plan(stored, LATEST)).toMatchObject({ revision: 40, shortfall: undefined });
});

test("the pieces of the previous secret are read, and are deleted on request", async () => {
  const { destination, files } = await storeChain();
  const stored = new StoredChains(destination, { ...deriveBackupKeys(new TokenKey()), previous: KEYS });
  await stored.addPiece(await stored.addBackup(50), 51, 60);
  expect(await plan(stored, { time: getArrival(25) })).toMatchObject({ from: 10, revision: 25 });
  await stored.pieces.deletePrevious();
  expect([...files.keys()].filter((name) => name.endsWith(".piece"))).toEqual([
    expect.stringContaining("-r51-r60-"),
  ]);
});

test("a chain expires with its backup or after two days, unless it may still be needed", async () => {
  const destination = new MemoryDestination();
  const stored = new StoredChains(destination);
  let revision = 0;
  const add = async (daysAgo: number, clusterId = "c1") => {
    revision += 10;
    const backup = await stored.addBackup(revision, { time: START - daysAgo * DAY_MS, clusterId });
    await stored.addPiece(backup, revision + 1, revision + 2);
    return backup;
  };
  const chains = {
    "old, without a backup": await add(9),
    "old, of another cluster": await add(8, "c2"),
    "old, but held": await add(7),
    old: await add(6),
    "old, but just ended": await add(5),
    "removed with its backup": await add(1),
    saved: await add(0),
    "of a backup that is being uploaded": await add(-0.001),
  };
  const { saved, old } = chains;
  const kept = [
    saved,
    chains["old, but just ended"],
    old,
    chains["old, but held"],
    chains["old, of another cluster"],
  ];
  destination.files.set(`pieces-${KEYS.token.slice(0, 12)}/notes/keep.txt`, Buffer.of());
  await stored.pieces.prune({ saved, kept, removed: [chains["removed with its backup"]] }, [
    chains["old, but held"].name,
  ]);
  const names = [...destination.files.keys()];
  const gone = Object.entries(chains).filter(
    ([, each]) => !names.some((name) => name.includes(`-r${each.revision + 1}-`)),
  );
  expect(gone.map(([what]) => what)).toEqual(["old, without a backup", "old", "removed with its backup"]);
  expect(names).toContainEqual(expect.stringContaining("keep.txt"));
});

test.for([2, 3])(
  "after a disk's rollback, only an earlier time restores the abandoned history (term %i)",
  async (term) => {
    const { stored } = await storeChain();
    await stored.addBackup(15, { time: getArrival(60), lastEntry: { term, index: 15 } });
    const shortfall = expect.stringMatching(/revision 40 at .* only 15 at .* a disk was rolled back/);
    for (const target of [LATEST, { time: getArrival(70) }, { ...LATEST, revision: 30 }])
      expect(await plan(stored, target)).toEqual({ from: 15, revision: 15, shortfall });
    expect(await plan(stored, { ...LATEST, revision: 12 })).toEqual({ from: 15, revision: 12, shortfall });
    expect(await plan(stored, { time: getArrival(50) })).toEqual({ from: 10, revision: 40, shortfall });
    expect(await plan(stored, { time: getArrival(25) })).toEqual({ from: 10, revision: 25 });
  },
);

test.for([10, 15])(
  "after a disk's rollback to revision %i, the continuous range is that of the new history",
  async (revision) => {
    const { stored } = await storeChain();
    await stored.addPiece(await stored.addBackup(5), 6, 10);
    const next = await stored.addBackup(revision, { time: getArrival(60) });
    const list = async () => stored.pieces.addReach(await stored.backups.list(), {});
    expect(findContinuousRange(await list())).toBeUndefined();

    const piece = {
      firstRevision: revision + 1,
      revision: 20,
      time: getArrival(70),
      lastEntry: next.lastEntry,
    };
    await stored.pieces.add(next, piece, []);
    const listed = await list();
    expect(findContinuousRange(listed)).toEqual({ from: getArrival(60), to: getArrival(70) });
    expect(listed.filter(({ reach }) => reach?.rollback)).toMatchObject([{ reach: { revision: 40 } }]);
  },
);
