import { describe, expect, it } from "vitest";
import {
  type AgentState,
  abortAfterRestart,
  abortAttempt,
  applyGreeting,
  commitAttempt,
  EMPTY_STATE,
  type Greeting,
  type GreetingChannel,
  recordAttempt,
  rememberMember,
} from "#agent/rules/agent-state.ts";
import {
  makeAttempt,
  makeContact,
  makeLineage,
  makeMembers,
  makeReplaced,
  makeReport,
  makeState,
} from "./builders.ts";

const OWN = makeAttempt({ isOwn: true });
const LOWER = makeAttempt({ id: "1", chosen: makeContact(2) });
const HIGHER = makeAttempt({ id: "9", chosen: makeContact(3) });
const DRIVING = makeState({ attempts: [LOWER, OWN], attemptedGeneration: 2 });
const WHY = { problem: "the disk is full", advice: "free it" };
const SUPERSEDED = {
  problem: "another recovery or restore has superseded this one",
  advice: "run `quorate status` to see its result",
};
const C2 = makeLineage();
const C3 = makeLineage({
  clusterId: "c3",
  generation: 3,
  replaces: [makeReplaced(), makeReplaced({ clusterId: "c2" })],
});
/** A lineage that has also replaced c1, without knowing of c2. */
const RIVAL = makeLineage({ clusterId: "c9" });

describe("recording an attempt", () => {
  it("freezes the machine and uses up the generation", () => {
    expect(recordAttempt(EMPTY_STATE, LOWER)).toEqual({
      attempts: [LOWER],
      attemptedGeneration: 2,
      aborted: [],
    });
    expect(recordAttempt(makeState({ attemptedGeneration: 7 }), LOWER).attemptedGeneration).toBe(7);
  });

  it("uses up the chosen machine's generation only when that machine freezes itself", () => {
    const ordered = recordAttempt(EMPTY_STATE, OWN);
    expect(ordered).toEqual({ attempts: [OWN], attemptedGeneration: 0, aborted: [] });
    expect(recordAttempt(ordered, { ...OWN, isOwn: false })).toEqual({ ...ordered, attemptedGeneration: 2 });
  });

  it("changes nothing the second time", () => {
    expect(recordAttempt(DRIVING, { ...OWN, isOwn: false })).toEqual(DRIVING);
  });

  it.for([HIGHER, makeAttempt({ id: "0", generation: 3 })])(
    "aborts the machine's own lower attempt and keeps another's, for the ID $id in generation $generation",
    (attempt) => {
      expect(recordAttempt(DRIVING, attempt)).toMatchObject({
        attempts: [LOWER, attempt],
        aborted: [{ id: "5", ...SUPERSEDED }],
      });
    },
  );

  it.for<[string, Partial<AgentState>]>([
    ["a higher ID is recorded", { attempts: [LOWER, HIGHER] }],
    ["a higher generation is recorded", { attempts: [{ ...LOWER, generation: 3 }] }],
    ["it has been aborted", { aborted: [{ id: "5", ...WHY }] }],
    ["its plan did not know the last recovery", { lineage: RIVAL }],
    ["it has committed already", { lineage: C2 }],
  ])("is rejected if %s", ([, state]) => {
    expect(() => recordAttempt(makeState(state), OWN)).toThrow(
      expect.objectContaining({ code: "attempt_superseded", ...SUPERSEDED }),
    );
  });

  it("is possible after another attempt's abort, and after a recovery that the plan knew", () => {
    const attempt = makeAttempt({ replaces: ["c1", "c2"] });
    expect(
      recordAttempt(makeState({ lineage: C2, aborted: [{ id: "9", ...WHY }] }), attempt).attempts,
    ).toEqual([attempt]);
  });
});

describe("the end of an attempt", () => {
  it("is an abort that only the chosen machine can record", () => {
    expect(abortAttempt(DRIVING, OWN.id, WHY)).toEqual({
      ...DRIVING,
      attempts: [LOWER],
      aborted: [{ id: "5", ...WHY }],
    });
    expect(abortAttempt(DRIVING, LOWER.id, WHY)).toEqual(DRIVING);
  });

  it("is a commit that ends all attempts and raises the fence", () => {
    expect(commitAttempt(DRIVING, OWN.id, C2)).toEqual({
      ...DRIVING,
      attempts: [],
      lineage: C2,
      mayFence: true,
      founding: "install",
    });
  });

  it("is never both a commit and an abort", () => {
    expect(() => commitAttempt(abortAttempt(DRIVING, OWN.id, WHY), OWN.id, C2)).toThrow("superseded");
    expect(() => commitAttempt(recordAttempt(DRIVING, HIGHER), OWN.id, C2)).toThrow("superseded");
    expect(abortAttempt(commitAttempt(DRIVING, OWN.id, C2), OWN.id, WHY).aborted).toEqual([]);
  });

  it("is remembered for the last 32 aborts", () => {
    const aborted = Array.from({ length: 32 }, (_, at) => ({ id: `old${at}`, ...WHY }));
    expect(abortAttempt({ ...DRIVING, aborted }, OWN.id, WHY).aborted).toEqual([
      ...aborted.slice(1),
      { id: "5", ...WHY },
    ]);
  });

  it("comes with a restart of the chosen machine", () => {
    expect(abortAfterRestart(DRIVING, makeContact(1))).toMatchObject({
      attempts: [LOWER],
      aborted: [{ id: "5", problem: "m1 was restarted before it had built the new cluster" }],
    });
  });

  it("is not declared by a moved disk that was not yet frozen, which only forgets its attempt", () => {
    expect(abortAfterRestart(recordAttempt(EMPTY_STATE, OWN), makeContact(9))).toEqual(EMPTY_STATE);
  });

  it("is never declared by the chosen disk at a new address, whose original may commit", () => {
    const copy = abortAfterRestart(DRIVING, makeContact(9));
    expect(recordAttempt(copy, HIGHER)).toMatchObject({
      attempts: [LOWER, { ...OWN, isOwn: false }, HIGHER],
      aborted: [],
    });
  });
});

describe("a member that has a leader", () => {
  const seen = { clusterId: "c2", memberId: "b1", members: makeMembers(3, "b") };

  it.for([
    ["takes the generation from a report of its cluster", "b1", { clusterId: "c2", generation: 7 }, 7],
    ["limits a reported generation", "b1", { clusterId: "c2", generation: 9000 }, 4000],
    ["ignores another cluster's generation", "b1", { clusterId: "c9", generation: 7 }, 5],
    ["keeps its generation without a report", "b1", undefined, 5],
    ["does not inherit a former member's generation", "a1", undefined, undefined],
  ] as const)("%s", ([, memberId, report, generation]) => {
    const state = makeState({ member: { ...seen, memberId, generation: 5, removal: "removed" } });
    expect(rememberMember(state, seen, report)).toEqual(makeState({ member: { ...seen, generation } }));
  });

  it("ends the founding and updates the lineage, but only of its own cluster", () => {
    const founding = makeState({ lineage: C2, founding: "start" });
    expect(rememberMember(founding, seen, undefined)).toEqual(
      makeState({ member: seen, lineage: { ...C2, members: seen.members } }),
    );
    expect(rememberMember(founding, { ...seen, clusterId: "c1" }, undefined)).toMatchObject(founding);
  });
});

function greet(
  state: Partial<AgentState>,
  greeting: Partial<Greeting>,
  clusterId?: string,
  channel: GreetingChannel = "request",
): AgentState {
  return applyGreeting(
    makeState(state),
    { from: makeContact(2), abortedIds: [], ...greeting },
    channel,
    clusterId,
  );
}

describe("a greeting", () => {
  it("without news returns the same state, so that nothing is stored", () => {
    expect(applyGreeting(DRIVING, { from: makeContact(2), abortedIds: ["0"] }, "request", "c1")).toBe(
      DRIVING,
    );
  });

  it("ends only the attempts that it names as aborted, so a lower one keeps the machine frozen", () => {
    expect(greet({ attempts: [LOWER, HIGHER] }, { abortedIds: [HIGHER.id] })).toEqual(
      makeState({ attempts: [LOWER] }),
    );
  });

  it.for<
    [string, Partial<AgentState>, Partial<Greeting>, data: string | undefined, follows: string | undefined]
  >([
    ["fences the data of a replaced cluster", {}, { lineage: C2 }, "c1", "c2"],
    ["tells an empty machine where to go", {}, { lineage: C2 }, undefined, "c2"],
    ["tells a member its own cluster's lineage", { lineage: RIVAL }, { lineage: C2 }, "c2", "c2"],
    ["does not fence an unrelated cluster", {}, { lineage: C2, serving: C2 }, "c7", undefined],
    ["brings a later recovery", { lineage: C2 }, { lineage: C3 }, "c2", "c3"],
    ["cannot undo a later recovery", { lineage: C3 }, { lineage: C2, serving: C2 }, "c2", "c3"],
    [
      "does not choose between the sides of a split",
      { lineage: C2 },
      { lineage: RIVAL, serving: RIVAL },
      "c2",
      "c2",
    ],
    [
      "does not undo a commit whose data is not yet in place",
      { lineage: C2, founding: "install" },
      { lineage: RIVAL, serving: RIVAL },
      "c1",
      "c2",
    ],
    [
      "leads a machine that has joined neither side to one that serves",
      { lineage: C2 },
      { lineage: RIVAL, serving: RIVAL },
      "c1",
      "c9",
    ],
    ["does not lead such a machine to a side that is down", { lineage: C2 }, { lineage: RIVAL }, "c1", "c2"],
  ])("%s", ([, state, greeting, clusterId, expected]) => {
    expect(greet(state, greeting, clusterId).lineage?.clusterId).toBe(expected);
  });

  it("with a new lineage ends every attempt, except for one that knew of it", () => {
    const later = { ...HIGHER, replaces: ["c1", "c9"] };
    expect(greet({ attempts: [{ ...later, isOwn: true }] }, { lineage: RIVAL }, "c1").aborted).toEqual([]);
    expect(greet({ attempts: [LOWER, OWN, later] }, { lineage: RIVAL }, "c1")).toMatchObject({
      attempts: [later],
      aborted: [{ id: OWN.id, ...SUPERSEDED }],
    });
  });

  it("with a new lineage ends a founding, but lets the swap of the data directories finish", () => {
    expect(greet({ lineage: C2, founding: "start" }, { lineage: C3 }, "c2").founding).toBeUndefined();
    expect(greet({ lineage: C2, founding: "install" }, { lineage: C3 }, "c1")).toMatchObject({
      lineage: C3,
      founding: "install",
    });
  });

  it("has its lineage passed on only if it has arrived at the agent's own port", () => {
    expect(greet({}, { lineage: C2 }, "c1", "request").mayFence).toBe(true);
    expect(greet({ lineage: C2, mayFence: true }, { lineage: C3 }, "c2", "answer").mayFence).toBe(false);
  });

  it.for([
    ["request", false, true, true],
    ["request", true, false, true],
    ["answer", true, false, true],
    ["answer", false, false, false],
  ] as const)(
    "as a(n) %s rewrites a known lineage (passed on so far: %s): %s",
    ([channel, before, isRewritten, mayFence]) => {
      const other = { ...C2, replaces: [makeReplaced({ clusterId: "c7" })] };
      expect(greet({ lineage: C2, mayFence: before }, { lineage: other }, "c2", channel)).toEqual(
        makeState({ lineage: isRewritten ? other : C2, mayFence }),
      );
    },
  );

  it("updates a known lineage's members only from a member that serves in that cluster", () => {
    const grown = { ...C2, members: makeMembers(3, "b") };
    expect(greet({ lineage: C2 }, { lineage: C2, serving: grown }).lineage).toEqual(grown);
    expect(greet({ lineage: C2 }, { lineage: grown, serving: makeReport() }).lineage).toEqual(C2);
  });
});
