import { expect, test } from "vitest";
import { describeChanges } from "#local-cluster/changes.ts";
import type { ProcessState, ProcessStatus } from "#local-cluster/process-state.ts";
import { formatStatusTable } from "#local-cluster/table.ts";

const FOUNDERS = new Set(["a", "b", "c"]);
const killed: ProcessState = { type: "ended", reason: "killed by SIGKILL", errorLines: [] };

function member(id: string, leader: string, term: number, applied = 9): ProcessState {
  return { type: "member", id, leader, term, committed: 9, applied };
}

function statuses(...state: readonly ProcessState[]): readonly ProcessStatus[] {
  return state.map((each, at) => ({ name: "abc"[at] ?? "", address: `http://127.0.0.1:${at}`, state: each }));
}

const healthy = statuses(member("1", "1", 2), member("2", "1", 2), member("3", "1", 2));

test("up reports an election from the loss of the leader to the next leader", () => {
  const without = statuses(killed, member("2", "0", 2), member("3", "0", 2));
  const next = statuses(killed, member("2", "2", 3), member("3", "2", 3));
  expect(describeChanges([], healthy, FOUNDERS)).toEqual(["Leader: a (term 2)"]);
  expect(describeChanges(healthy, healthy, FOUNDERS)).toEqual([]);
  expect(describeChanges(healthy, without, FOUNDERS)).toEqual([
    "a exited: killed by SIGKILL",
    "No leader: an election is in progress",
  ]);
  expect(describeChanges(without, next, FOUNDERS)).toEqual(["Leader: b (term 3)"]);
});

test("up reports the leader with the higher term when two members claim to lead", () => {
  const split = statuses(member("1", "1", 2), member("2", "2", 3), member("3", "2", 3));
  expect(describeChanges(healthy, split, FOUNDERS)).toEqual(["Leader: b (term 3)"]);
});

test("up reports how many members a quorum needs when it is lost", () => {
  expect(describeChanges(healthy, statuses(killed, killed, member("3", "0", 2)), FOUNDERS).at(-1)).toBe(
    "No leader: 1 of 3 members responding, quorum is 2",
  );
});

test("up reports a member that pauses, stops responding, resumes, exits and restarts", () => {
  const failed: ProcessState = { type: "ended", reason: "exit code 1", errorLines: ["no space left"] };
  const ways: readonly ProcessState[] = [
    { type: "starting" },
    member("2", "1", 2),
    { type: "paused" },
    { type: "silent" },
    member("2", "1", 2),
    failed,
    { type: "starting" },
  ];
  const told = ways.flatMap((now, at) => {
    const before = ways[at - 1];
    const at2 = (state: ProcessState): readonly ProcessStatus[] => statuses(member("1", "1", 2), state);
    return before === undefined ? [] : describeChanges(at2(before), at2(now), FOUNDERS);
  });
  expect(told).toEqual([
    "b is paused",
    "b is not responding",
    "b resumed",
    "b exited: exit code 1",
    "b logged: no space left",
    "b is restarting",
  ]);
});

test("up reports a member that exited before the first status check", () => {
  const failed: ProcessState = { type: "ended", reason: "spawn /nope ENOENT", errorLines: [] };
  expect(describeChanges([], statuses(failed), FOUNDERS)).toEqual(["a exited: spawn /nope ENOENT"]);
});

test("up's status table has one row per member, with its lag", () => {
  const state = [member("10", "10", 12), member("2", "10", 12, 7), killed];
  expect(formatStatusTable(statuses(...state))).toEqual([
    "NAME  ROLE      TERM  INDEX  LAG  ADDRESS",
    "a     leader      12      9    0  http://127.0.0.1:0",
    "b     follower    12      7    2  http://127.0.0.1:1",
    "c     ended        -      -    -  http://127.0.0.1:2",
  ]);
});

test("up does not believe a leader that fails its read", () => {
  const hung = {
    type: "member",
    id: "1",
    leader: "1",
    term: 2,
    committed: 9,
    applied: 9,
    serves: false,
  } as const;
  const listRoles = (...state: readonly ProcessState[]) =>
    formatStatusTable(statuses(...state)).map((row) => row.split(/ +/)[1]);
  expect(listRoles(hung, member("2", "2", 3))).toEqual(["ROLE", "stuck", "leader"]);
  expect(listRoles(hung, member("2", "0", 3), { type: "silent" })).toEqual([
    "ROLE",
    "no-quorum",
    "no-quorum",
    "unreachable",
  ]);
});
