import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { jointCommitted, jointVote, majorityCommitted, majorityVote, type VoteResult } from "#raft/quorum.ts";
import { quorumEnvironment } from "./support/quorum-environment.ts";
import { testScripts } from "./support/script-tests.ts";

testScripts(quorumEnvironment);

/** Up to seven voters out of nine, so that the halves of a joint configuration overlap often. */
const voters = fc.uniqueArray(fc.integer({ min: 1, max: 9 }), { maxLength: 7 });
/** The index that each of the nine voters has acknowledged, if any. */
const indexes = fc.array(fc.option(fc.integer({ min: 0, max: 12 }), { nil: undefined }), {
  minLength: 10,
  maxLength: 10,
});
const votes = fc.array(fc.option(fc.boolean(), { nil: undefined }), { minLength: 10, maxLength: 10 });

const isMajority = (count: number, members: readonly number[]): boolean => count * 2 > members.length;

/** Figure 2, leaders: the largest N with a majority of matchIndex >= N, found by trying every N. */
function committedByCount(members: readonly number[], acked: readonly (number | undefined)[]): number {
  for (let n = 12; n > 0; n--) {
    if (isMajority(members.filter((voter) => (acked[voter] ?? 0) >= n).length, members)) return n;
  }
  return 0;
}

/** Computes the possible results by trying every way in which the missing votes could be cast. */
function outcomesByCount(
  halves: readonly (readonly number[])[],
  cast: readonly (boolean | undefined)[],
): VoteResult {
  const missing = [...new Set(halves.flat())].filter((voter) => cast[voter] === undefined);
  const wins = (granted: (voter: number) => boolean): boolean =>
    halves.every((half) => half.length === 0 || isMajority(half.filter(granted).length, half));
  if (wins((voter) => cast[voter] === true)) return "won";
  for (let given = 1; given < 2 ** missing.length; given++) {
    const late = new Set(missing.filter((_, bit) => (given & (1 << bit)) !== 0));
    if (wins((voter) => cast[voter] ?? late.has(voter))) return "pending";
  }
  return "lost";
}

describe("quorum results match a brute-force count", () => {
  test("for the commit index of a majority", async () => {
    await fc.assert(
      fc.property(voters, indexes, (members, acked) => {
        const committed = majorityCommitted(members, (voter) => acked[voter]);
        expect(committed).toBe(members.length === 0 ? Infinity : committedByCount(members, acked));
      }),
      { numRuns: 2000 },
    );
  });

  test("for the commit index of a joint configuration", async () => {
    await fc.assert(
      fc.property(voters, voters, indexes, (incoming, outgoing, acked) => {
        fc.pre(incoming.length > 0);
        const committed = jointCommitted(incoming, outgoing, (voter) => acked[voter]);
        const halves = [incoming, outgoing].filter((half) => half.length > 0);
        expect(committed).toBe(Math.min(...halves.map((half) => committedByCount(half, acked))));
      }),
      { numRuns: 2000 },
    );
  });

  test("for the vote result of a majority and of a joint configuration", async () => {
    await fc.assert(
      fc.property(voters, voters, votes, (incoming, outgoing, cast) => {
        const vote = (voter: number): boolean | undefined => cast[voter];
        expect(majorityVote(incoming, vote)).toBe(outcomesByCount([incoming], cast));
        expect(jointVote(incoming, outgoing, vote)).toBe(outcomesByCount([incoming, outgoing], cast));
      }),
      { numRuns: 1000 },
    );
  });
});

describe("quorum properties", () => {
  test("joint quorums are symmetric, and a majority joined with itself or nothing is unchanged", async () => {
    await fc.assert(
      fc.property(voters, voters, indexes, votes, (a, b, acked, cast) => {
        const index = (voter: number): number | undefined => acked[voter];
        const vote = (voter: number): boolean | undefined => cast[voter];
        expect(jointCommitted(a, b, index)).toBe(jointCommitted(b, a, index));
        expect(jointVote(a, b, vote)).toBe(jointVote(b, a, vote));
        for (const other of [a, []]) {
          expect(jointCommitted(a, other, index)).toBe(majorityCommitted(a, index));
          expect(jointVote(a, other, vote)).toBe(majorityVote(a, vote));
        }
      }),
    );
  });

  // §5.4.1: a committed entry is on a majority, which intersects every majority that elects a leader.
  test("the commit index never decreases while acknowledged indexes only grow", async () => {
    await fc.assert(
      fc.property(voters, indexes, voters, (members, acked, advanced) => {
        const more = acked.map((index, voter) => (advanced.includes(voter) ? (index ?? 0) + 1 : index));
        const before = majorityCommitted(members, (voter) => acked[voter]);
        expect(majorityCommitted(members, (voter) => more[voter])).toBeGreaterThanOrEqual(before);
      }),
    );
  });
});
