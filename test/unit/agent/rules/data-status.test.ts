import { expect, it } from "vitest";
import { type AgentState, toDataStatus } from "#agent/rules/agent-state.ts";
import type { DataStatus } from "#agent/rules/machine-status.ts";
import { DAMAGED, makeData, makeLineage, makeMembers, makeReplaced, makeState } from "./builders.ts";

const member = { clusterId: "c1", memberId: "a1", members: makeMembers(5), generation: 7 };
const removed = { ...member, removal: "removed" } as const;
const lineage = makeLineage({ leftIds: ["a4", "a5"] });
const NAMELESS = { ...DAMAGED, clusterId: undefined, memberId: undefined, members: [] };

it.for<[string, Parameters<typeof makeData>[1], Partial<AgentState>, Partial<DataStatus>]>([
  ["is intact, and of the first generation, if nothing else is known", {}, {}, makeData(1)],
  ["keeps its own member list", {}, { member }, { members: makeMembers(3) }],
  [
    "gets its identity from the agent if its log is damaged",
    NAMELESS,
    { member },
    { ...member, state: "damaged" },
  ],
  [
    "that was moved aside does not get the present member's identity",
    { ...NAMELESS, folder: "aside-1" },
    { member },
    { ...NAMELESS, generation: 1 },
  ],
  ["is a removed member's if the agent has learnt that", {}, { member: removed }, { state: "removed" }],
  [
    "is not affected by another member's removal",
    { memberId: "a2" },
    { member: removed, lineage },
    { state: "intact" },
  ],
  ["counts as damaged rather than removed", DAMAGED, { member: removed }, { state: "damaged" }],
  [
    "of a member that has left stays out even if it is damaged",
    DAMAGED,
    { member: { ...member, removal: "left" } },
    { state: "left" },
  ],
  ["has left if the lineage says so", { memberId: "a4" }, { lineage }, { state: "left" }],
  [
    "has the generation that its recovery has recorded",
    { clusterId: "c2" },
    { member, lineage },
    { generation: 2 },
  ],
  ["has the generation with which it was replaced", {}, { member, lineage }, { generation: 1 }],
  [
    "otherwise has the generation that the agent remembers",
    { revision: 3e12 },
    { member },
    { generation: 7 },
  ],
  ["is of generation 3 from that generation's first revision", { revision: 3e12 }, {}, { generation: 3 }],
  ["is of generation 2 just below that revision", { revision: 3e12 - 1 }, {}, { generation: 2 }],
  [
    "has lost writes if both its log and its revision went on",
    { index: 101 },
    { lineage },
    { hasLostWrites: true },
  ],
  [
    "has lost nothing through an election",
    { index: 101, revision: 100 },
    { lineage },
    { hasLostWrites: false },
  ],
  ["has lost nothing by applying its log", { revision: 101 }, { lineage }, { hasLostWrites: false }],
  ["shows no lost writes if it cannot be read", DAMAGED, { lineage }, { hasLostWrites: false }],
  [
    "has lost nothing if the recovery compared a majority's logs",
    { index: 101 },
    { lineage: makeLineage({ replaces: [makeReplaced({ isFinal: true })] }) },
    { hasLostWrites: false },
  ],
])("data %s", ([, stored, state, expected]) => {
  expect(toDataStatus(makeData(1, stored), makeState(state))).toMatchObject(expected);
});

it.for([
  ["keeps its age if a start has only touched its files", {}, 1000],
  ["has its files' age once its log has grown", { entry: { term: 2, index: 99 } }, 5000],
  ["does not get the age of another member's data", { memberId: "a2" }, 5000],
] as const)("data %s", ([, before, time]) => {
  const lastWrite = { memberId: "a1", entry: { term: 2, index: 100 }, time: 5000 };
  const state = makeState({ lastWrite: { ...lastWrite, time: 1000, ...before } });
  expect(toDataStatus(makeData(1, { lastWrite, writtenAt: 5000 }), state)).toMatchObject({
    lastWrite: { time },
    contents: { writtenAt: time },
  });
});
