import { describe, expect, test } from "vitest";
import { InvariantError } from "#lib/errors.ts";
import { Inflights } from "#raft/inflights.ts";
import { Progress } from "#raft/progress.ts";

/** Creates the progress of a recently active member with this `match` and `next`. */
function member(match: number, next: number, window = 256): Progress {
  const progress = new Progress(2n, next, false, new Inflights(window, 0));
  progress.match = match;
  progress.recentActive = true;
  return progress;
}

describe("a follower's progress in StateProbe", () => {
  test("pauses after one append with entries, until it is acknowledged", () => {
    const progress = member(0, 4);
    progress.recordSentEntries(0, 0);
    expect(progress.isPaused()).toBe(false);
    progress.recordSentEntries(2, 10);
    expect(progress.describe()).toBe("StateProbe match=0 next=4 paused");
    expect(progress.acknowledge(3)).toBe(true);
    expect(progress.describe()).toBe("StateProbe match=3 next=4");
  });

  test("a rejection moves next back to the hint, but never to match or below", () => {
    const progress = member(2, 10);
    progress.recordSentEntries(1, 1);
    expect(progress.reject(9, 5)).toBe(true);
    expect(progress.describe()).toBe("StateProbe match=2 next=6");
    expect(progress.reject(5, 0)).toBe(true);
    expect(progress.next).toBe(3);
  });

  test("a hint beyond the rejected index does not move next forward", () => {
    const progress = member(0, 6);
    expect(progress.reject(5, 50)).toBe(true);
    expect(progress.next).toBe(5);
  });

  test("a rejection of any probe but the last is ignored as stale", () => {
    const progress = member(2, 10);
    expect(progress.reject(8, 3)).toBe(false);
    expect(progress.next).toBe(10);
  });

  test("resumes after the pending snapshot, or after match if that is higher", () => {
    const progress = member(1, 2);
    progress.becomeSnapshot(11);
    progress.becomeProbe();
    expect(progress.describe()).toBe("StateProbe match=1 next=12");
    progress.becomeSnapshot(20);
    progress.acknowledge(30);
    progress.becomeProbe();
    expect(progress.next).toBe(31);
  });
});

describe("a follower's progress in StateReplicate", () => {
  test("pipelines appends until the window is full, and resumes on an acknowledgement", () => {
    const progress = member(3, 9, 2);
    progress.becomeReplicate();
    expect(progress.next).toBe(4);
    progress.recordSentEntries(3, 30);
    expect(progress.describe()).toBe("StateReplicate match=3 next=7 inflight=1");
    progress.recordSentEntries(1, 10);
    expect(progress.describe()).toBe("StateReplicate match=3 next=8 paused inflight=2[full]");
    progress.acknowledge(6);
    progress.inflights.freeUpTo(6);
    expect(progress.describe()).toBe("StateReplicate match=6 next=8 inflight=1");
  });

  test("pauses again after an empty append while the window is full", () => {
    const progress = member(0, 1, 1);
    progress.becomeReplicate();
    progress.recordSentEntries(1, 1);
    progress.flowPaused = false;
    progress.recordSentEntries(0, 0);
    expect(progress.isPaused()).toBe(true);
  });

  test("a rejection resets next to match + 1, unless its index was already acknowledged", () => {
    const progress = member(5, 6);
    progress.becomeReplicate();
    progress.recordSentEntries(4, 4);
    expect(progress.reject(5, 2)).toBe(false);
    expect(progress.next).toBe(10);
    expect(progress.reject(9, 7)).toBe(true);
    expect(progress.next).toBe(6);
  });

  test("a stale acknowledgement changes nothing", () => {
    const progress = member(5, 9);
    expect(progress.acknowledge(5)).toBe(false);
    expect(progress.acknowledge(4)).toBe(false);
    expect(progress.acknowledge(12)).toBe(true);
    expect([progress.match, progress.next]).toEqual([12, 13]);
  });
});

describe("a follower's progress in StateSnapshot", () => {
  test("is paused, has an empty inflight window and allows no appends", () => {
    const progress = member(0, 1, 1);
    progress.becomeReplicate();
    progress.recordSentEntries(1, 1);
    progress.becomeSnapshot(11);
    expect(progress.describe()).toBe("StateSnapshot match=0 next=12 paused pendingSnap=11");
    expect(() => progress.recordSentEntries(1, 1)).toThrow(InvariantError);
  });
});

describe("the commit index sent to a follower", () => {
  test("is sent again only if it could advance the follower's commit index", () => {
    const progress = member(3, 6);
    expect(progress.canBumpCommit(0)).toBe(false);
    expect(progress.canBumpCommit(4)).toBe(true);
    progress.recordSentCommit(5);
    // The member already knows that everything it was sent is committed, so a higher commit index would not help it.
    expect(progress.canBumpCommit(9)).toBe(false);
    progress.becomeReplicate();
    progress.recordSentEntries(3, 3);
    expect(progress.canBumpCommit(6)).toBe(true);
    expect(progress.canBumpCommit(5)).toBe(false);
  });

  test("is rolled back when the appends that carried it are rejected or lost", () => {
    const rejected = member(2, 9);
    rejected.recordSentCommit(8);
    rejected.reject(8, 4);
    expect(rejected.sentCommit).toBe(4);
    const replicating = member(2, 3);
    replicating.becomeReplicate();
    replicating.recordSentEntries(6, 6);
    replicating.recordSentCommit(8);
    replicating.reject(8, 4);
    expect(replicating.sentCommit).toBe(2);
    const unreachable = member(2, 3);
    unreachable.becomeReplicate();
    unreachable.recordSentEntries(6, 6);
    unreachable.recordSentCommit(8);
    unreachable.becomeProbe();
    expect(unreachable.sentCommit).toBe(2);
    const behind = member(0, 1);
    behind.becomeSnapshot(11);
    expect(behind.sentCommit).toBe(11);
  });
});

test("a new term resets a follower's progress, except for its learner flag", () => {
  const progress = member(5, 9);
  progress.isLearner = true;
  progress.becomeSnapshot(20);
  progress.restart(31);
  expect(progress.describe()).toBe("StateProbe match=0 next=31 learner inactive");
  expect(progress.sentCommit).toBe(0);
  expect(() => new Progress(2n, 0, false, new Inflights(1, 0))).toThrow(InvariantError);
});
