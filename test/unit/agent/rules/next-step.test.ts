import { expect, it } from "vitest";
import type { AgentState } from "#agent/rules/agent-state.ts";
import {
  chooseNextStep,
  chooseTarget,
  isSameStep,
  type MachineSituation,
  type PeersVerdict,
  type SupervisorStep,
} from "#agent/rules/next-step.ts";
import {
  DAMAGED,
  makeAttempt,
  makeContact,
  makeData,
  makeLineage,
  makeMember,
  makeReport,
  makeState,
} from "./builders.ts";

const CLUSTER = { text: "", token: "", members: new Map() };
/**
 * The columns of the table. A new kind of verdict does not compile until it is added here. Verdicts that admit the
 * machine admit it to c1.
 */
const PEERS = {
  none: undefined,
  start: { type: "start" },
  wait: { type: "wait", reason: "no quorum" },
  rejoin: { type: "rejoin", reason: "it was removed" },
  reject: { type: "reject", code: "id_taken", problem: "it is a copy", advice: "empty it" },
  founded: { type: "founded" },
  new: { type: "new", clusterId: "c1", cluster: CLUSTER },
  existing: { type: "existing", clusterId: "c1", cluster: CLUSTER },
} as const satisfies Record<PeersVerdict["type"] | "none", PeersVerdict | undefined>;

const lineage = makeLineage();
const STATES: Record<string, Partial<AgentState>> = {
  plain: {},
  fenced: { lineage },
  founding: { lineage, founding: "start" },
  frozen: { lineage, founding: "start", attempts: [makeAttempt()] },
  committed: { lineage, founding: "install", attempts: [makeAttempt()] },
};
const DISKS: Record<string, MachineSituation["data"]> = {
  empty: undefined,
  c1: makeData(1),
  "c1-removed": makeData(1, { state: "removed" }),
  "c1-left": makeData(1, { state: "left" }),
  c2: makeData(1, { clusterId: "c2" }),
  "c2-damaged": makeData(1, { ...DAMAGED, clusterId: "c2" }),
  unreadable: makeData(1, { ...DAMAGED, isUnreadable: true }),
  nameless: makeData(1, { ...DAMAGED, clusterId: undefined }),
};

/** The token reports c1. `anew` runs a new member, and `join-c2` names the target. */
const TABLE = `
  state     disk        none       start      wait       rejoin     reject     founded  new      existing
  plain     empty       bootstrap  bootstrap  bootstrap  bootstrap  bootstrap  join-c1  anew     anew
  plain     c1          check      run        wait       join-c1    exit       check    anew     anew
  plain     c1-removed  check      wait       wait       join-c1    exit       check    anew     anew
  plain     c1-left     check      wait       wait       exit       exit       check    anew     anew
  plain     nameless    check      wait       fail       join-c1    exit       check    anew     anew
  plain     unreadable  fail       fail       fail       fail       fail       fail     anew     anew
  fenced    unreadable  join-c2    join-c2    join-c2    join-c2    join-c2    join-c2  join-c2  join-c2
  fenced    empty       join-c2    join-c2    join-c2    join-c2    join-c2    join-c2  join-c2  join-c2
  fenced    c1          join-c2    join-c2    join-c2    join-c2    join-c2    join-c2  join-c2  join-c2
  fenced    c1-removed  join-c2    join-c2    join-c2    join-c2    join-c2    join-c2  join-c2  join-c2
  fenced    nameless    join-c2    join-c2    join-c2    join-c2    join-c2    join-c2  join-c2  join-c2
  fenced    c1-left     check      wait       exit       exit       exit       wait     wait     wait
  fenced    c2          check      run        wait       join-c2    exit       check    check    check
  founding  c2          run        run        run        run        run        run      run      run
  founding  c2-damaged  check      wait       fail       join-c2    exit       check    check    check
`;
const [HEADER = [], ...ROWS] = TABLE.trim()
  .split("\n")
  .map((line) => line.trim().split(/ +/));

function choose(state: string, disk: string, more: Partial<MachineSituation> = {}): SupervisorStep {
  return chooseNextStep({
    state: makeState(STATES[state]),
    data: DISKS[disk],
    report: makeReport(),
    peers: undefined,
    ...more,
  });
}

function nameStep(step: SupervisorStep): string {
  if (step.type === "join") return `join-${step.target.clusterId}`;
  return step.type === "run" && step.initial !== undefined ? "anew" : step.type;
}

it.for(ROWS)(
  "a %s machine with the disk %s takes the table's step for each verdict of its peers",
  ([state = "", disk = "", ...steps]) => {
    const taken = Object.entries(PEERS).map(
      ([name, peers]) => `${name}: ${nameStep(choose(state, disk, { peers }))}`,
    );
    expect(taken).toEqual(HEADER.slice(2).map((name, at) => `${name}: ${steps[at]}`));
  },
);

it.for([
  ["frozen", "freeze"],
  ["committed", "install"],
] as const)("a %s machine can only %s, whatever its disk and its peers say", ([state, expected]) => {
  const verdicts = [...Object.values(PEERS), { ...PEERS.existing, clusterId: "c2" }];
  const steps = Object.keys(DISKS).flatMap((disk) =>
    verdicts.map((peers) => choose(state, disk, { peers }).type),
  );
  expect(new Set(steps)).toEqual(new Set([expected]));
});

it("an agent stays if its data is rejected as damaged", () => {
  const peers = { ...PEERS.reject, code: "data_damaged" } as const;
  expect(choose("plain", "nameless", { peers })).toMatchObject({ type: "fail", advice: peers.advice });
});

it("a frozen machine names the last attempt that it has recorded", () => {
  const last = makeAttempt({ chosen: makeContact(3), command: "restore --time latest" });
  const state = makeState({ attempts: [makeAttempt(), makeAttempt(), last] });
  expect(choose("plain", "c1", { state })).toEqual({
    type: "freeze",
    reason: "m3 is building a new cluster for `quorate restore --time latest`",
  });
});

it("replaced data is moved aside once the new cluster has admitted its machine", () => {
  const peers = { ...PEERS.existing, clusterId: "c2" };
  expect(choose("fenced", "c1", { peers })).toEqual({ type: "run", initial: peers });
});

it("neither a forged report nor a missing one stops a member or redirects a fenced machine", () => {
  for (const report of [undefined, makeReport({ clusterId: "c9", generation: 9, replaces: ["c1", "c2"] })]) {
    expect(choose("plain", "c1", { report, peers: PEERS.start })).toEqual({ type: "run" });
    expect(choose("fenced", "c2", { report, peers: PEERS.start })).toEqual({ type: "run" });
    expect(nameStep(choose("fenced", "c1", { report }))).toBe("join-c2");
  }
});

it("a machine does not join before it knows which cluster to join", () => {
  expect(choose("plain", "empty", { report: undefined, peers: PEERS.founded })).toEqual({
    type: "bootstrap",
  });
  expect(choose("plain", "c1", { report: undefined, peers: PEERS.rejoin })).toEqual({
    type: "wait",
    reason: "it was removed, and the token does not say which cluster to join",
  });
});

it("an agent that exits or waits gives the reason", () => {
  expect(choose("plain", "c1", { peers: PEERS.reject })).toEqual({ ...PEERS.reject, type: "exit" });
  expect(choose("plain", "c1", { peers: PEERS.wait })).toEqual(PEERS.wait);
  expect(choose("plain", "c1-left", { peers: PEERS.rejoin })).toEqual(
    choose("fenced", "c1-left", { peers: PEERS.reject }),
  );
  expect(choose("fenced", "c1-left", { peers: PEERS.reject })).toEqual({
    type: "exit",
    code: "member_removed",
    problem: "member a1 has left the cluster on purpose",
    advice: "to use this machine again, empty --data-dir",
  });
});

it.for([
  ["c3", 3, "c3"],
  ["c3", 2, "c2"],
  ["c1", 9, "c2"],
] as const)(
  "an empty machine that knows c2 and sees a report of %s in generation %i joins %s",
  ([clusterId, generation, expected]) => {
    expect(chooseTarget(lineage, makeReport({ clusterId, generation }))?.clusterId).toBe(expected);
  },
);

it("a report of the recovered cluster adds its size and its members to those of the lineage", () => {
  const report = makeReport({ clusterId: "c2", generation: 3, members: [makeMember(4)], size: 5 });
  expect(chooseTarget(lineage, undefined)).toEqual({ clusterId: "c2", members: lineage.members, size: 3 });
  expect(chooseTarget(lineage, report)).toEqual({
    clusterId: "c2",
    members: [...lineage.members, makeMember(4)],
    size: 5,
  });
});

it("a step is interrupted only by another kind of step, or by another cluster to join", () => {
  const join: SupervisorStep = { type: "join", target: makeReport() };
  expect(isSameStep(join, { type: "join", target: makeReport({ size: 5 }) })).toBe(true);
  expect(isSameStep(join, { type: "join", target: lineage })).toBe(false);
  expect(isSameStep(join, { type: "run" })).toBe(false);
  expect(isSameStep({ type: "run" }, join)).toBe(false);
  expect(isSameStep({ type: "run" }, { type: "run", initial: PEERS.new })).toBe(true);
});

it("a machine that has left waits for the recovered cluster's quorum even if its data is damaged", () => {
  const data = makeData(1, { ...DAMAGED, state: "left" });
  expect(choose("fenced", "c1-left", { data, peers: PEERS.wait })).toEqual({
    type: "wait",
    reason: "this member was removed, and the recovered cluster has no quorum or does not answer",
  });
});
