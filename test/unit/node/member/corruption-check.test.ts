/** Comparisons of keyspaces, with members whose responses each test sets. */
import { expect, test } from "vitest";
import type { Member } from "#etcd-api/peers/member.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { CorruptionCheck } from "#node/member/corruption-check.ts";
import type { CompactionHash } from "#node/member/maintenance/keyspace-hashes.ts";
import type { KeyspaceHash } from "#node/peer/interfaces.ts";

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

class Fixture {
  alarms = 0;
  linearized = 0;
  readonly asked: string[] = [];
  readonly check: CorruptionCheck;

  /** @param own This member's successive hashes; the last one repeats. */
  constructor(
    own: readonly KeyspaceHash[],
    responses: Readonly<Record<string, Said>>,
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
        const answer = responses[`${url} ${revision}`] ?? responses[url] ?? "silent";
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

test("the initial check passes if peers have the same hash or cannot be compared", async () => {
  const own = hashAt(9, 100, 4);
  for (const other of [
    own,
    hashAt(9, 200, 5),
    { type: "compacted" },
    { type: "futureRevision" },
    "silent",
  ] as const) {
    const fixture = new Fixture([own], { "http://m2:2380": own, "http://m3:2380": other });
    await fixture.check.checkAtStart(MEMBERS);
    expect(fixture.asked).toContain("http://m3:2380 9");
  }
});

test("the initial check fails if a peer has a different hash at the same revision", async () => {
  const fixture = new Fixture([hashAt(9, 100)], { "http://m2:2380": hashAt(9, 101) });
  await expect(fixture.check.checkAtStart(MEMBERS)).rejects.toThrow("1 found data inconsistency with peers");
});

test("the initial check tries a peer's next URL if the first fails, and never queries itself", async () => {
  const fixture = new Fixture([hashAt(9, 100)], { "http://m2:2390": hashAt(9, 100) });
  await fixture.check.checkAtStart(MEMBERS);
  expect(fixture.asked.toSorted()).toEqual([
    "http://m2:2380 9",
    "http://m2:2390 9",
    "http://m3:2380 9",
    "http://m3:2390 9",
  ]);
});

test.each([
  ["raises no alarm for a follower with the same hash", hashAt(9, 100), 0],
  ["raises no alarm for a lagging follower", { type: "futureRevision" }, 0],
  ["raises no alarm for an older compact revision", hashAt(9, 300, -2), 0],
  ["raises the alarm for a different hash", hashAt(9, 101), 1],
  ["raises the alarm for a revision ahead of the leader's", hashAt(12, 100), 1],
  ["raises the alarm for a compaction ahead of the leader's", hashAt(9, 100, 5), 1],
] as const)("the periodic check %s", async (_, responses, alarms) => {
  const fixture = new Fixture([hashAt(9, 100), hashAt(10, 110)], { "http://m2:2380": responses });
  await fixture.check.compareCurrentHashes();
  expect([fixture.alarms, fixture.linearized]).toEqual([alarms, 1]);
});

test("the periodic check raises the alarm if the member's own hash changes at the same revision", async () => {
  const fixture = new Fixture([hashAt(9, 100), hashAt(9, 101)], {});
  await fixture.check.compareCurrentHashes();
  expect(fixture.alarms).toBe(1);
});

const KEPT: readonly CompactionHash[] = [
  { revision: 5, compactRevision: -1, hash: 50 },
  { revision: 9, compactRevision: 5, hash: 90 },
];

test("compaction hashes are compared newest first, until all members agree on one", async () => {
  const fixture = new Fixture(
    [],
    { "http://m2:2380": hashAt(20, 90, 5), "http://m3:2380": hashAt(20, 90, 5) },
    KEPT,
  );
  await fixture.check.compareCompactionHashes();
  expect(fixture.asked).toEqual(["http://m2:2380 9", "http://m3:2380 9"]);
  // A verified hash is not checked again.
  await fixture.check.compareCompactionHashes();
  expect(fixture.asked).toHaveLength(2);
  expect(fixture.alarms).toBe(0);
});

test("if a member's latest compaction cannot be compared, the previous one is compared", async () => {
  const fixture = new Fixture(
    [],
    {
      "http://m2:2380": hashAt(20, 90, 5),
      "http://m3:2380 9": hashAt(20, 77, 9),
      "http://m3:2380 5": hashAt(20, 50, -1),
      "http://m2:2380 5": hashAt(20, 50, -1),
    },
    KEPT,
  );
  await fixture.check.compareCompactionHashes();
  expect(fixture.asked.map((line) => line.at(-1))).toEqual(["9", "9", "5", "5"]);
  expect(fixture.alarms).toBe(0);
});

test("a different hash for the same compaction raises the alarm", async () => {
  const fixture = new Fixture([], { "http://m2:2380": hashAt(20, 91, 5) }, KEPT);
  await fixture.check.compareCompactionHashes();
  expect(fixture.alarms).toBe(1);
});
