import { describe, expect, test } from "vitest";
import { type ConfState, EMPTY_CONF_STATE } from "#raft/conf.ts";
import { applySimpleChange, restoreConfig } from "#raft/confchange.ts";
import { Tracker } from "#raft/tracker.ts";
import { parseChanges } from "./support/script-text.ts";

function createTracker(config: Partial<ConfState>, lastIndex = 10): Tracker {
  const tracker = new Tracker(3, 0);
  const { config: checked, added } = restoreConfig({ ...EMPTY_CONF_STATE, ...config });
  tracker.adopt(checked, added, lastIndex);
  return tracker;
}

function acknowledge(tracker: Tracker, indexes: Readonly<Record<string, number>>): void {
  for (const [id, index] of Object.entries(indexes)) tracker.progress(BigInt(id))?.acknowledge(index);
}

const JOINT: Partial<ConfState> = {
  voters: [4n, 5n, 1n],
  votersOutgoing: [1n, 2n, 3n],
  learners: [9n],
  learnersNext: [3n],
};

describe("tracked members", () => {
  test("are the voters of both halves and the learners, without duplicates and sorted by id", () => {
    const tracker = createTracker(JOINT);
    expect(tracker.members.map(({ id }) => id)).toEqual([1n, 2n, 3n, 4n, 5n, 9n]);
    expect(tracker.voters.map(({ id }) => id)).toEqual([1n, 2n, 3n, 4n, 5n]);
    expect(tracker.progress(9n)?.isLearner).toBe(true);
    expect(tracker.progress(3n)?.isLearner).toBe(false);
    expect(tracker.progress(7n)).toBeUndefined();
  });

  test("a new member is probed from the last index, and counts as active until the next check", () => {
    const tracker = createTracker({ voters: [1n] }, 7);
    expect(tracker.describeMembers()).toBe("1: StateProbe match=0 next=7\n");
  });

  test("keep their progress through a role change, and lose it on removal", () => {
    const tracker = createTracker({ voters: [1n, 2n], learners: [3n] });
    acknowledge(tracker, { 1: 12, 3: 11 });
    const change = applySimpleChange(tracker.config, parseChanges("v3"));
    tracker.adopt(change.config, change.added, 12);
    expect(tracker.describeMembers()).toBe(
      "1: StateProbe match=12 next=13\n2: StateProbe match=0 next=10\n3: StateProbe match=11 next=12\n",
    );
    const removal = applySimpleChange(tracker.config, parseChanges("r3"));
    tracker.adopt(removal.config, removal.added, 12);
    expect(tracker.progress(3n)).toBeUndefined();
  });

  test("a member that one change removes and adds again has its progress reset", () => {
    const tracker = createTracker({ voters: [1n, 2n] });
    acknowledge(tracker, { 2: 12 });
    const change = applySimpleChange(tracker.config, parseChanges("r2 v2"));
    tracker.adopt(change.config, change.added, 20);
    expect(tracker.describeMembers()).toContain("2: StateProbe match=0 next=20\n");
  });

  test("isSingleton() is true for exactly one voter, regardless of learners", () => {
    expect(createTracker({ voters: [1n], learners: [2n] }).isSingleton()).toBe(true);
    expect(createTracker({ voters: [1n, 2n] }).isSingleton()).toBe(false);
    expect(createTracker({ voters: [1n], votersOutgoing: [2n] }).isSingleton()).toBe(false);
  });
});

describe("the commit index", () => {
  test("ignores learners", () => {
    const tracker = createTracker({ voters: [1n, 2n, 3n], learners: [4n, 5n] });
    acknowledge(tracker, { 1: 12, 4: 12, 5: 12 });
    expect(tracker.committed()).toBe(0);
    acknowledge(tracker, { 3: 11 });
    expect(tracker.committed()).toBe(11);
  });

  // Thesis §4.3: agreement requires separate majorities from both the old and new configurations.
  test("needs a majority of both halves in a joint configuration", () => {
    const tracker = createTracker(JOINT);
    acknowledge(tracker, { 1: 20, 2: 20, 3: 20 });
    expect(tracker.committed()).toBe(0);
    acknowledge(tracker, { 5: 15 });
    expect(tracker.committed()).toBe(15);
  });

  test("is Infinity without voters", () => {
    expect(createTracker({}).committed()).toBe(Infinity);
  });
});

describe("votes", () => {
  test("only each voter's first vote counts (§5.2)", () => {
    const tracker = createTracker({ voters: [1n, 2n, 3n] });
    tracker.recordVote(1n, true);
    tracker.recordVote(2n, false);
    tracker.recordVote(2n, true);
    expect(tracker.tallyVotes()).toEqual({ granted: 1, rejected: 1, result: "pending" });
    tracker.recordVote(3n, true);
    expect(tracker.tallyVotes()).toEqual({ granted: 2, rejected: 1, result: "won" });
    tracker.resetVotes();
    expect(tracker.tallyVotes()).toEqual({ granted: 0, rejected: 0, result: "pending" });
  });

  test("from learners and non-members do not count", () => {
    const tracker = createTracker({ voters: [1n, 2n, 3n], learners: [4n] });
    tracker.recordVote(1n, true);
    tracker.recordVote(4n, true);
    tracker.recordVote(9n, true);
    expect(tracker.tallyVotes()).toEqual({ granted: 1, rejected: 0, result: "pending" });
  });

  test("in a joint configuration both halves must grant, and either can reject", () => {
    const tracker = createTracker(JOINT);
    const getVoteResult = (granted: readonly bigint[], rejected: readonly bigint[]): string =>
      tracker.voteResult((id) => granted.includes(id) || (rejected.includes(id) ? false : undefined));
    expect(getVoteResult([1n, 2n, 3n], [])).toBe("pending");
    expect(getVoteResult([1n, 2n, 4n], [])).toBe("won");
    expect(getVoteResult([1n, 2n, 3n], [4n, 5n])).toBe("lost");
  });
});

test("the quorum is active only if a majority of each half's voters was recently active", () => {
  const tracker = createTracker(JOINT);
  const markActive = (...ids: bigint[]): void => {
    for (const each of tracker.members) each.recentActive = ids.includes(each.id);
  };
  markActive(1n, 2n, 3n, 9n);
  expect(tracker.isQuorumActive()).toBe(false);
  markActive(1n, 2n, 5n);
  expect(tracker.isQuorumActive()).toBe(true);
  markActive(4n, 5n, 3n);
  expect(tracker.isQuorumActive()).toBe(false);
});
