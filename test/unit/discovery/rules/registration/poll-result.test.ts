import { describe, expect, test } from "vitest";
import { findPollResult } from "#discovery/rules/registration/poll-result.ts";
import { removeMember } from "#discovery/rules/registration/remove-member.ts";
import { getNodeId, NOW, newCluster, request, withRegistrations } from "#test/unit/discovery/support/make.ts";

// The token is created at index 2, and its members register at 3, 4 and 5.
const three = withRegistrations(newCluster(5), request(1), request(2), request(3));

describe("a long poll answered from history", () => {
  test.each([
    [1, 3],
    [3, 3],
    [4, 4],
    [5, 5],
  ])("with waitIndex %d gets the registration at index %d", (waitIndex, createdIndex) => {
    expect(findPollResult(three, undefined, waitIndex)).toMatchObject({
      type: "event",
      member: { createdIndex },
    });
  });

  test("gets nothing for an index after the last registration", () => {
    expect(findPollResult(three, undefined, 6)).toEqual({ type: "none" });
  });

  test("for one member gets only that member's registration", () => {
    expect(findPollResult(three, getNodeId(2), 3)).toMatchObject({
      type: "event",
      member: { createdIndex: 4 },
    });
    expect(findPollResult(three, getNodeId(2), 5)).toEqual({ type: "none" });
    expect(findPollResult(three, getNodeId(9), 3)).toEqual({ type: "none" });
  });
});

describe("after a member is deleted, a long poll", () => {
  // The member with index 4 is deleted at index 6, and another one registers at 7.
  const { cluster: after } = removeMember(three, getNodeId(2), { now: NOW, nextIndex: 6 });
  const later = withRegistrations(after, request(4));

  test("is stale if its index is after the member's creation and not after its deletion", () => {
    expect(findPollResult(after, undefined, 5)).toEqual({ type: "stale" });
    expect(findPollResult(after, undefined, 6)).toEqual({ type: "stale" });
    expect(findPollResult(later, undefined, 6)).toEqual({ type: "stale" });
  });

  test("is not stale if it has not seen the member, or has read the token after the deletion", () => {
    expect(findPollResult(after, undefined, 4)).toMatchObject({
      type: "event",
      member: { createdIndex: 5 },
    });
    expect(findPollResult(after, undefined, 7)).toEqual({ type: "none" });
    expect(findPollResult(later, undefined, 7)).toMatchObject({
      type: "event",
      member: { createdIndex: 7 },
    });
  });

  test("for that member waits only if it begins after the deletion", () => {
    expect(findPollResult(after, getNodeId(2), 6)).toEqual({ type: "stale" });
    expect(findPollResult(after, getNodeId(2), 7)).toEqual({ type: "none" });
  });

  test("for that member is stale, unless the member has registered again", () => {
    expect(findPollResult(after, getNodeId(2), 4)).toEqual({ type: "stale" });
    expect(findPollResult(withRegistrations(after, request(2)), getNodeId(2), 4)).toMatchObject({
      type: "event",
    });
    expect(findPollResult(after, getNodeId(1), 4)).toEqual({ type: "none" });
  });
});
