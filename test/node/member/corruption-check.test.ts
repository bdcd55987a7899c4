/** Comparisons of keyspaces, with members that say what a test lets them. */
import { expect, test } from "vitest";
import { EnvironmentError } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { CorruptionCheck } from "#node/member/corruption-check.ts";
import type { CompactionHash } from "#node/member/maintenance/keyspace-hashes.ts";
import type { Member } from "#node/membership/member.ts";
import type { KeyspaceHash } from "#node/peer/ports.ts";

const member = (id: bigint): Member => ({
  id,
  peerUrls: [`http://m${id}:2380`, `http://m${id}:2390`],
  isLearner: false,
  name: `m${id}`,
  clientUrls: [],
});
const MEMBERS = [member(1n), member(2n), member(3n)];

const hashAt = (revision: number, hash: number, compactRevision = -1): KeyspaceHash => ({
  type: "hash",
  revision,
  hash,
  compactRevision,
});

type Said = KeyspaceHash | "silent";

class Bench {
  alarms = 0;
  linearized = 0;
  readonly asked: string[] = [];
  readonly check: CorruptionCheck;

  /** @param own What this member's hash is, one after the other; the last one again and again. */
  constructor(
    own: readonly KeyspaceHash[],
    said: Readonly<Record<string, Said>>,
    kept: readonly CompactionHash[] = [],
  ) {
    const left = [...own];
    this.check = new CorruptionCheck({
      memberId: 1n,
      members: () => MEMBERS,
      hashes: {
        at: () => {
          const [first = hashAt(1, 0)] = left;
          if (left.length > 1) left.shift();
          return Promise.resolve(first);
        },
        compactionHashes: kept,
      },
      fetchHash: (url, revision) => {
        this.asked.push(`${url} ${revision}`);
        const answer = said[`${url} ${revision}`] ?? said[url] ?? "silent";
        return answer === "silent"
          ? Promise.reject(new EnvironmentError("peer_unreachable", "nobody"))
          : Promise.resolve(answer);
      },
      linearize: () => {
        this.linearized += 1;
        return Promise.resolve();
      },
      raiseAlarm: () => {
        this.alarms += 1;
      },
      timeoutMs: 7_000,
      logger: silentLogger,
    });
  }
}

test("at the start, others with the same data are fine; so are those who cannot be compared", async () => {
  const own = hashAt(9, 100, 4);
  for (const other of [
    own,
    hashAt(9, 200, 5),
    { type: "compacted" },
    { type: "futureRevision" },
    "silent",
  ] as const) {
    const bench = new Bench([own], { "http://m2:2380": own, "http://m3:2380": other });
    await bench.check.initial(MEMBERS);
    expect(bench.asked).toContain("http://m3:2380 9");
  }
});

test("at the start, other data at the same revision stop this member", async () => {
  const bench = new Bench([hashAt(9, 100)], { "http://m2:2380": hashAt(9, 101) });
  await expect(bench.check.initial(MEMBERS)).rejects.toThrow("1 found data inconsistency with peers");
});

test("a member is asked by its next URL where the first one does not answer, and never this one", async () => {
  const bench = new Bench([hashAt(9, 100)], { "http://m2:2390": hashAt(9, 100) });
  await bench.check.initial(MEMBERS);
  expect(bench.asked.toSorted()).toEqual([
    "http://m2:2380 9",
    "http://m2:2390 9",
    "http://m3:2380 9",
    "http://m3:2390 9",
  ]);
});

test.each([
  ["the same", hashAt(9, 100), 0],
  ["less, as it lags", { type: "futureRevision" }, 0],
  ["an older compaction", hashAt(9, 300, -2), 0],
  ["another hash", hashAt(9, 101), 1],
  ["a revision that the leader has not", hashAt(12, 100), 1],
  ["a compaction that the leader has not", hashAt(9, 100, 5), 1],
] as const)("a follower that says %s", async (_, said, alarms) => {
  const bench = new Bench([hashAt(9, 100), hashAt(10, 110)], { "http://m2:2380": said });
  await bench.check.periodic();
  expect([bench.alarms, bench.linearized]).toEqual([alarms, 1]);
});

test("data of one's own that change behind one's back", async () => {
  const bench = new Bench([hashAt(9, 100), hashAt(9, 101)], {});
  await bench.check.periodic();
  expect(bench.alarms).toBe(1);
});

const KEPT: readonly CompactionHash[] = [
  { revision: 5, compactRevision: -1, hash: 50 },
  { revision: 9, compactRevision: 5, hash: 90 },
];

test("hashes of compactions are compared from the last one on, until all members agree", async () => {
  const bench = new Bench(
    [],
    { "http://m2:2380": hashAt(20, 90, 5), "http://m3:2380": hashAt(20, 90, 5) },
    KEPT,
  );
  await bench.check.compareCompactionHashes();
  expect(bench.asked).toEqual(["http://m2:2380 9", "http://m3:2380 9"]);
  // A verified hash is not checked again.
  await bench.check.compareCompactionHashes();
  expect(bench.asked).toHaveLength(2);
  expect(bench.alarms).toBe(0);
});

test("where a member has not compacted the last one yet, the previous one is also compared", async () => {
  const bench = new Bench(
    [],
    {
      "http://m2:2380": hashAt(20, 90, 5),
      "http://m3:2380 9": hashAt(20, 77, 9),
      "http://m3:2380 5": hashAt(20, 50, -1),
      "http://m2:2380 5": hashAt(20, 50, -1),
    },
    KEPT,
  );
  await bench.check.compareCompactionHashes();
  expect(bench.asked.map((line) => line.at(-1))).toEqual(["9", "9", "5", "5"]);
  expect(bench.alarms).toBe(0);
});

test("another hash of the same compaction raises the alarm", async () => {
  const bench = new Bench([], { "http://m2:2380": hashAt(20, 91, 5) }, KEPT);
  await bench.check.compareCompactionHashes();
  expect(bench.alarms).toBe(1);
});
