import { describe, expect, test } from "vitest";
import { RefusedError } from "#lib/errors.ts";
import {
  asV2,
  type ConfChangeTransition,
  type ConfState,
  classifyConfChange,
  confChangeV1,
  confChangeV2,
  describeConfChange,
  describeConfig,
  EMPTY_CONF_STATE,
  LEAVE_JOINT,
} from "#raft/conf.ts";
import { isEquivalent } from "./support/equivalent.ts";
import { describeChanges, describeConfState, parseChanges } from "./support/script-text.ts";

const JOINT: ConfState = {
  voters: [1n, 0xabcn],
  votersOutgoing: [1n, 2n],
  learners: [5n],
  learnersNext: [2n],
  autoLeave: true,
};

describe("the kind of a configuration change", () => {
  const formatChanges = (count: number): string => ["v1", "v2", "v3"].slice(0, count).join(" ");
  test.each<[ConfChangeTransition, number, string]>([
    ["auto", 0, "leaveJoint"],
    ["auto", 1, "simple"],
    ["auto", 2, "enterJoint autoLeave"],
    ["jointImplicit", 0, "enterJoint autoLeave"],
    ["jointImplicit", 1, "enterJoint autoLeave"],
    ["jointImplicit", 3, "enterJoint autoLeave"],
    ["jointExplicit", 0, "enterJoint"],
    ["jointExplicit", 1, "enterJoint"],
    ["jointExplicit", 3, "enterJoint"],
  ])("transition %s with %i changes is %s", (transition, count, expected) => {
    const kind = classifyConfChange(confChangeV2(parseChanges(formatChanges(count)), transition));
    expect(kind.type === "enterJoint" && kind.autoLeave ? "enterJoint autoLeave" : kind.type).toBe(expected);
  });

  test("an empty change with a context is still leaveJoint", () => {
    expect(classifyConfChange({ ...LEAVE_JOINT, context: new Uint8Array([1]) })).toEqual({
      type: "leaveJoint",
    });
  });

  test("a v1 change converts to one simple v2 change and keeps its context", () => {
    const context = new Uint8Array([7]);
    const change = asV2(confChangeV1("removeNode", 3n, context));
    expect(change).toEqual(confChangeV2([{ type: "removeNode", nodeId: 3n }], "auto", context));
    expect(classifyConfChange(change)).toEqual({ type: "simple" });
    expect(asV2(change)).toBe(change);
  });
});

describe("two configurations", () => {
  test("are equivalent regardless of the order of their lists", () => {
    expect(isEquivalent(JOINT, { ...JOINT, voters: [0xabcn, 1n], votersOutgoing: [2n, 1n] })).toBe(true);
  });

  test.each<[string, Partial<ConfState>]>([
    ["a missing voter", { voters: [1n] }],
    ["a different voter", { voters: [1n, 3n] }],
    ["a duplicate voter", { voters: [1n, 1n] }],
    ["different outgoing voters", { votersOutgoing: [1n] }],
    ["different learners", { learners: [] }],
    ["a different learnersNext", { learnersNext: [] }],
    ["a different autoLeave", { autoLeave: false }],
  ])("are not equivalent with %s", (_, change) => {
    expect(isEquivalent(JOINT, { ...JOINT, ...change })).toBe(false);
    expect(isEquivalent({ ...JOINT, ...change }, JOINT)).toBe(false);
  });
});

describe("text formats", () => {
  test("changes round-trip as letters and ids", () => {
    const text = "v1 l2 r3 u18446744073709551615";
    expect(describeChanges(parseChanges(text))).toBe(text);
    expect(parseChanges("  v1\n l2 ")).toEqual(parseChanges("v1 l2"));
    expect(parseChanges(" ")).toEqual([]);
  });

  test.each(["v", "x1", "1", "v1a", "v-1", "v 1"])("%j is rejected as a change", (text) => {
    expect(() => parseChanges(text)).toThrow(RefusedError);
  });

  test("a configuration shows its ids in hex and omits empty lists", () => {
    expect(describeConfig(JOINT)).toBe("voters=(1 abc)&&(1 2) learners=(5) learners_next=(2) autoleave");
    expect(describeConfig({ ...EMPTY_CONF_STATE, voters: [1n] })).toBe("voters=(1)");
    expect(describeConfig(EMPTY_CONF_STATE)).toBe("voters=()");
  });

  test("a ConfState shows all fields, and its ids in decimal", () => {
    expect(describeConfState(JOINT)).toBe(
      "Voters:[1 2748] VotersOutgoing:[1 2] Learners:[5] LearnersNext:[2] AutoLeave:true",
    );
  });

  test("a change is described with the same names as in etcd's logs", () => {
    expect(describeConfChange(LEAVE_JOINT)).toBe("transition:ConfChangeTransitionAuto");
    expect(describeConfChange(confChangeV2(parseChanges("v1 r2"), "jointExplicit"))).toBe(
      "transition:ConfChangeTransitionJointExplicit changes:{type:ConfChangeAddNode node_id:1}" +
        " changes:{type:ConfChangeRemoveNode node_id:2}",
    );
    expect(describeConfChange(confChangeV1("addLearnerNode", 4n))).toBe(
      "transition:ConfChangeTransitionAuto changes:{type:ConfChangeAddLearnerNode node_id:4}",
    );
  });
});
