/** The rules of `--strict-reconfig-check`, as in `mayAddMember` and the related functions of etcd 3.4 and 3.5. */
import { describe, expect, test } from "vitest";
import type { Member } from "#etcd-api/peers/member.ts";
import {
  type ClusterHealth,
  checkAdd,
  checkPromote,
  checkRemove,
} from "#etcd-core/cluster/reconfig-check.ts";

/**
 * Parses a list of members such as `1 2 3- 4? 5l`. The suffix `-` means not connected, `~` connected for exactly 5 s,
 * `?` not started, and `l` a learner. The first member is the one that runs the check.
 */
function parseHealth(text: string): ClusterHealth {
  const words = text.split(" ");
  const members = words.map(
    (word): Member => ({
      id: BigInt(word.charAt(0)),
      peerUrls: [],
      isLearner: word.includes("l"),
      name: word.includes("?") ? "" : "n",
      clientUrls: [],
    }),
  );
  const since = new Map(words.map((word) => [BigInt(word.charAt(0)), word.includes("~") ? 5_000 : 4_999]));
  for (const word of words) if (word.includes("-")) since.delete(BigInt(word.charAt(0)));
  return { self: 1n, nowMs: 10_000, members, activeSince: (id) => (id === 1n ? undefined : since.get(id)) };
}

describe("the strict check for adding a voter", () => {
  test.each([
    ["1", undefined],
    ["1?", "notEnoughStarted"],
    ["1 2", undefined],
    ["1 2?", "notEnoughStarted"],
    ["1 2 3?", "notEnoughStarted"],
    ["1 2 3 4?", undefined],
    ["1 2~", "unhealthy"],
    ["1 2 3-", "unhealthy"],
    ["1 2 3 4-", undefined],
    ["1 2 3 4~ 5~", "unhealthy"],
    ["1 2 3 4?l", undefined],
    ["1 2 3 4-l", undefined],
  ])("with members %j returns %s", (members, expected) => {
    expect(checkAdd(parseHealth(members), false)).toBe(expected);
  });
});

describe("the strict check for adding a learner", () => {
  test.each([
    ["1?", undefined],
    ["1 2?", undefined],
    ["1 2?-", "unhealthy"],
  ])("with members %j returns %s", (members, expected) => {
    expect(checkAdd(parseHealth(members), true)).toBe(expected);
  });
});

describe("the strict check for removing a member", () => {
  test.each([
    ["1", 1n, "notEnoughStarted"],
    ["1 2", 2n, undefined],
    ["1 2~", 2n, "unhealthy"],
    ["1 2-", 2n, undefined],
    ["1 2 3", 3n, undefined],
    ["1 2 3", 1n, undefined],
    ["1 2 3-", 3n, undefined],
    ["1 2 3-", 2n, "unhealthy"],
    ["1 2~ 3", 3n, "unhealthy"],
    ["1 2? 3", 3n, "notEnoughStarted"],
    ["1 2 3?", 3n, undefined],
    ["1 2 3 4?-", 3n, undefined],
    ["1 2~ 3 4?-", 3n, "unhealthy"],
    ["1 2? 3?-l", 3n, undefined],
    ["1 2 3", 9n, undefined],
  ])("with members %j and target %d returns %s", (members, id, expected) => {
    expect(checkRemove(parseHealth(members), id)).toBe(expected);
  });
});

describe("the check for promoting a learner", () => {
  test.each<[string, number | undefined, number, boolean, string | undefined]>([
    ["1 2l", 90, 100, true, undefined],
    ["1 2l", 89, 100, true, "learnerNotReady"],
    ["1 2l", 89, 100, false, "learnerNotReady"],
    ["1 2l", undefined, 100, true, "idNotFound"],
    ["1 2? 3? 4l", 100, 100, true, "notEnoughStarted"],
    ["1 2? 3? 4l", 100, 100, false, undefined],
    ["1 2 3? 4l", 100, 100, true, undefined],
  ])(
    "with members %j, match index %d of %d and strict=%s returns %s",
    (members, match, leaderMatch, isStrict, expected) => {
      expect(checkPromote(parseHealth(members).members, match, leaderMatch, isStrict)).toBe(expected);
    },
  );
});
