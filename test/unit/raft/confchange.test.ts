import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { InvariantError, RefusedError } from "#lib/errors.ts";
import {
  type ConfChangeSingle,
  type ConfChangeType,
  type ConfState,
  confChangeV2,
  EMPTY_CONF_STATE,
  LEAVE_JOINT,
} from "#raft/conf.ts";
import {
  applySimpleChange,
  type ConfChangeResult,
  changeConfig,
  enterJoint,
  leaveJoint,
  restoreConfig,
} from "#raft/confchange.ts";
import { jointVote } from "#raft/quorum.ts";
import { confchangeEnvironment } from "./support/confchange-environment.ts";
import { isEquivalent } from "./support/equivalent.ts";
import { testScripts } from "./support/script-tests.ts";
import { parseChanges } from "./support/script-text.ts";

testScripts(confchangeEnvironment);

const IDS = [1n, 2n, 3n, 4n, 5n, 6n];

type Role = "voter" | "learner";

/** The model of a group outside of a joint configuration: who has which role, and nothing else. */
type Roles = ReadonlyMap<bigint, Role>;

const toRoles = (config: ConfState): Roles =>
  new Map<bigint, Role>([
    ...config.voters.map((id): [bigint, Role] => [id, "voter"]),
    ...config.learners.map((id): [bigint, Role] => [id, "learner"]),
  ]);

const listVoters = (roles: Roles): bigint[] => IDS.filter((id) => roles.get(id) === "voter");

/** The last change to a member decides its role. */
function applyToRoles(roles: Roles, changes: readonly ConfChangeSingle[]): Roles {
  const after = new Map(roles);
  for (const { type, nodeId } of changes) {
    if (nodeId === 0n) continue;
    if (type === "addNode") after.set(nodeId, "voter");
    if (type === "addLearnerNode") after.set(nodeId, "learner");
    if (type === "removeNode") after.delete(nodeId);
  }
  return after;
}

/** The result, or the message with which the change was rejected. */
function tryChange(run: () => ConfChangeResult): ConfChangeResult | string {
  try {
    return run();
  } catch (error) {
    if (error instanceof RefusedError) return error.message;
    throw error;
  }
}

/** Lists every set of members that is a quorum in `config`. */
function listQuorums(config: ConfState): bigint[][] {
  const sets = Array.from({ length: 2 ** IDS.length }, (_, bits) =>
    IDS.filter((_id, i) => (bits & (1 << i)) !== 0),
  );
  return sets.filter((set) => {
    const result = jointVote(config.voters, config.votersOutgoing, (id) => set.includes(id));
    return result === "won";
  });
}

const doQuorumsIntersect = (a: ConfState, b: ConfState): boolean => {
  const others = listQuorums(b).map((set) => new Set(set));
  return listQuorums(a).every((set) => others.every((other) => set.some((id) => other.has(id))));
};

const single = fc.record({
  type: fc.constantFrom<ConfChangeType>("addNode", "addLearnerNode", "removeNode", "updateNode"),
  nodeId: fc.constantFrom(0n, ...IDS),
});
const changeList = fc.array(single, { maxLength: 6 });

/** A configuration that is not joint, with at least one voter. */
const settled: fc.Arbitrary<ConfState> = fc
  .array(fc.constantFrom<Role | "absent">("voter", "learner", "absent"), { minLength: 6, maxLength: 6 })
  .map((roles) => ({
    ...EMPTY_CONF_STATE,
    voters: IDS.filter((_, i) => roles[i] === "voter"),
    learners: IDS.filter((_, i) => roles[i] === "learner"),
  }))
  .filter(({ voters }) => voters.length > 0);

const NO_VOTERS = "removed all voters";

describe("configuration changes, compared with a model of roles", () => {
  test("a simple change gives the model's roles, or is rejected", async () => {
    await fc.assert(
      fc.property(settled, changeList, (config, changes) => {
        const roles = applyToRoles(toRoles(config), changes);
        const voters = listVoters(roles);
        const different = IDS.filter((id) => voters.includes(id) !== config.voters.includes(id)).length;
        const outcome = tryChange(() => applySimpleChange(config, changes));
        const expected =
          voters.length === 0
            ? NO_VOTERS
            : different > 1
              ? "more than one voter changed without entering joint config"
              : roles;
        expect(typeof outcome === "string" ? outcome : toRoles(outcome.config)).toEqual(expected);
      }),
      { numRuns: 2000 },
    );
  });

  test("a joint change gives the model's roles after leaving, or is rejected", async () => {
    await fc.assert(
      fc.property(settled, changeList, fc.boolean(), (config, changes, autoLeave) => {
        const roles = applyToRoles(toRoles(config), changes);
        const joint = tryChange(() => enterJoint(config, autoLeave, changes));
        const left = typeof joint === "string" ? joint : toRoles(leaveJoint(joint.config).config);
        expect(left).toEqual(listVoters(roles).length === 0 ? NO_VOTERS : roles);
      }),
      { numRuns: 2000 },
    );
  });

  test("a joint configuration keeps the outgoing voters, and defers their demotion to learners", async () => {
    await fc.assert(
      fc.property(settled, changeList, fc.boolean(), (config, changes, autoLeave) => {
        const roles = applyToRoles(toRoles(config), changes);
        fc.pre(listVoters(roles).length > 0);
        const joint = enterJoint(config, autoLeave, changes).config;
        const learners = IDS.filter((id) => roles.get(id) === "learner");
        expect(joint).toEqual({
          voters: listVoters(roles),
          votersOutgoing: config.voters,
          learners: learners.filter((id) => !config.voters.includes(id)),
          learnersNext: learners.filter((id) => config.voters.includes(id)),
          autoLeave,
        });
      }),
      { numRuns: 1000 },
    );
  });

  test("a member counts as added if it was absent before the change or removed during it", async () => {
    await fc.assert(
      fc.property(settled, changeList, (config, changes) => {
        const outcome = tryChange(() => applySimpleChange(config, changes));
        fc.pre(typeof outcome !== "string");
        const absent = new Set(IDS.filter((id) => !toRoles(config).has(id)));
        for (const { type, nodeId } of changes) if (type === "removeNode") absent.add(nodeId);
        const members = toRoles(outcome.config);
        const added = IDS.filter((id) => members.has(id) && outcome.added.has(id));
        expect(added).toEqual(IDS.filter((id) => members.has(id) && absent.has(id)));
      }),
      { numRuns: 1000 },
    );
  });
});

describe("safety: successive configurations have no disjoint quorums", () => {
  // Thesis §4.1: overlap between any majority of the old and any majority of the new configuration.
  test("any quorum before a simple change intersects any quorum after it", async () => {
    await fc.assert(
      fc.property(settled, changeList, (config, changes) => {
        const outcome = tryChange(() => applySimpleChange(config, changes));
        fc.pre(typeof outcome !== "string");
        expect(doQuorumsIntersect(config, outcome.config)).toBe(true);
      }),
      { numRuns: 200 },
    );
  });

  // Thesis §4.3: agreement requires separate majorities of the old and the new configuration.
  test("any quorum of a joint configuration intersects any quorum before and after it", async () => {
    await fc.assert(
      fc.property(settled, changeList, (config, changes) => {
        const joint = tryChange(() => enterJoint(config, true, changes));
        fc.pre(typeof joint !== "string");
        expect(doQuorumsIntersect(config, joint.config)).toBe(true);
        expect(doQuorumsIntersect(joint.config, leaveJoint(joint.config).config)).toBe(true);
      }),
      { numRuns: 200 },
    );
  });

  test("a simple change of several voters would allow disjoint quorums, and is rejected", () => {
    const config = { ...EMPTY_CONF_STATE, voters: [1n, 2n, 3n] };
    expect(doQuorumsIntersect(config, { ...EMPTY_CONF_STATE, voters: [1n, 4n, 5n] })).toBe(false);
    expect(tryChange(() => applySimpleChange(config, parseChanges("r2 r3 v4 v5")))).toContain(
      "more than one voter",
    );
  });
});

describe("applying a configuration change", () => {
  const config = { ...EMPTY_CONF_STATE, voters: [1n, 2n] };

  test("makes a simple change, enters a joint configuration or leaves it, as requested", () => {
    expect(changeConfig(config, confChangeV2(parseChanges("v3"))).config.voters).toEqual([1n, 2n, 3n]);
    const implicit = changeConfig(config, confChangeV2(parseChanges("v3 r1"))).config;
    expect(implicit).toEqual({ ...config, voters: [2n, 3n], votersOutgoing: [1n, 2n], autoLeave: true });
    const explicit = changeConfig(config, confChangeV2(parseChanges("v3"), "jointExplicit")).config;
    expect([explicit.votersOutgoing, explicit.autoLeave]).toEqual([[1n, 2n], false]);
    expect(changeConfig(implicit, LEAVE_JOINT).config).toEqual({ ...config, voters: [2n, 3n] });
  });

  test("does not mutate the input configuration", () => {
    const frozen = Object.freeze({ ...config, voters: Object.freeze([1n, 2n]) });
    expect(changeConfig(frozen, confChangeV2(parseChanges("r1 v3 l4"))).config).not.toEqual(config);
    expect(frozen.voters).toEqual([1n, 2n]);
  });

  test("throws InvariantError if the input configuration is invalid", () => {
    const broken = { ...config, learners: [2n] };
    expect(() => applySimpleChange(broken, parseChanges("v3"))).toThrow(InvariantError);
  });
});

describe("restoring a stored configuration", () => {
  /** Restores a configuration as etcd does, by replaying the changes that lead to it from an empty group. */
  function replayChanges(stored: ConfState): ConfState {
    const list = (type: ConfChangeType, ids: readonly bigint[]): ConfChangeSingle[] =>
      ids.map((nodeId) => ({ type, nodeId }));
    const incoming = [
      ...list("addNode", stored.voters),
      ...list("addLearnerNode", stored.learners),
      ...list("addLearnerNode", stored.learnersNext),
    ];
    const oneByOne = (changes: readonly ConfChangeSingle[]): ConfState =>
      changes.reduce<ConfState>(
        (config, change) => applySimpleChange(config, [change]).config,
        EMPTY_CONF_STATE,
      );
    if (stored.votersOutgoing.length === 0) return oneByOne(incoming);
    const outgoing = oneByOne(list("addNode", stored.votersOutgoing));
    const removals = list("removeNode", stored.votersOutgoing);
    return enterJoint(outgoing, stored.autoLeave, [...removals, ...incoming]).config;
  }

  const someIds = fc.shuffledSubarray([...IDS, 0n]);
  /** Arbitrary lists of IDs, only some of which form a valid configuration. A list occasionally has a duplicate. */
  const anyState: fc.Arbitrary<ConfState> = fc.record({
    voters: fc.oneof(someIds, fc.constant([1n, 2n, 2n])),
    votersOutgoing: fc.oneof(fc.constant([]), someIds),
    learners: fc.oneof(fc.constant([]), someIds),
    learnersNext: fc.oneof(fc.constant([]), someIds),
    autoLeave: fc.boolean(),
  });

  test("matches etcd's replay of changes, and rejects states that a replay cannot reproduce", async () => {
    await fc.assert(
      fc.property(fc.oneof(anyState, settled), (stored) => {
        const replay = tryConfig(() => replayChanges(stored));
        const expected = replay !== undefined && isEquivalent(replay, stored) ? replay : undefined;
        expect(tryConfig(() => restoreConfig(stored).config)).toEqual(expected);
      }),
      { numRuns: 5000 },
    );
  });

  function tryConfig(run: () => ConfState): ConfState | undefined {
    const outcome = tryChange(() => ({ config: run(), added: new Set() }));
    return typeof outcome === "string" ? undefined : outcome.config;
  }

  test("accepts every joint configuration, and reports all its members as added", async () => {
    await fc.assert(
      fc.property(settled, changeList, fc.boolean(), (config, changes, autoLeave) => {
        const joint = tryChange(() => enterJoint(config, autoLeave, changes));
        fc.pre(typeof joint !== "string");
        const reversed = {
          ...joint.config,
          voters: joint.config.voters.toReversed(),
          learners: joint.config.learners.toReversed(),
        };
        const restored = restoreConfig(reversed);
        expect(restored.config).toEqual(joint.config);
        const { voters, votersOutgoing, learners } = joint.config;
        expect(restored.added).toEqual(new Set([...voters, ...votersOutgoing, ...learners]));
      }),
    );
  });

  test.each<[string, Partial<ConfState>, string]>([
    ["a member with two roles", { voters: [1n], learners: [1n] }, "1 is both a learner and a voter"],
    ["a member listed twice", { voters: [1n, 1n] }, "a member is listed twice"],
    ["the id 0", { voters: [1n, 0n] }, "a member has the id 0"],
    ["learners only", { learners: [1n] }, NO_VOTERS],
    ["outgoing voters only", { votersOutgoing: [1n] }, NO_VOTERS],
    ["autoLeave outside a joint configuration", { voters: [1n], autoLeave: true }, "cannot be left"],
    ["a non-voter in learnersNext", { voters: [1n], learnersNext: [2n] }, "2 is to become a learner"],
  ])("rejects %s", (_, stored, reason) => {
    expect(() => restoreConfig({ ...EMPTY_CONF_STATE, ...stored })).toThrow(RefusedError);
    expect(() => restoreConfig({ ...EMPTY_CONF_STATE, ...stored })).toThrow(reason);
  });

  test("accepts the empty configuration of a node that has not joined yet", () => {
    expect(restoreConfig(EMPTY_CONF_STATE)).toEqual({ config: EMPTY_CONF_STATE, added: new Set() });
  });
});
