import { expect, test } from "vitest";
import { chooseCarryover, findCarryoverProblem } from "#agent/rules/recovery/carryover.ts";
import {
  DAMAGED,
  listBackups,
  makeBackup,
  makeMachine,
  makeRecovered,
  makeSurvivor,
  serve,
} from "../builders.ts";
import { choose, type Machines, OTHER_CLUSTER, type PlanOptions, plan } from "./plan.ts";

const BACKUP = { ...listBackups(makeBackup(90)), carriesOver: true };
const SERVING = [serve(makeSurvivor(1, {}, BACKUP))];
const BOTH_FLAGS = { usersFromBackup: true, leasesFromBackup: true };
const KEPT = { users: "present", checksLeases: true };
const UNRELATED = { users: "fallback", checksLeases: false };

function decide(machines: Machines, options: PlanOptions = {}) {
  const request = { gone: [], time: "latest", size: 1, ...options } as const;
  const planned = plan(machines, request);
  return { carryover: chooseCarryover(planned, request), problem: findCarryoverProblem(planned, request) };
}

test.for<[string, Machines, PlanOptions, object | undefined]>([
  ["a cluster that serves", SERVING, {}, KEPT],
  ["a cluster that is down", [makeSurvivor(1, {}, BACKUP)], {}, KEPT],
  ["the state before an earlier restore", [serve(makeRecovered(1, {}, BACKUP))], {}, KEPT],
  ["a member that is behind the backup", [makeSurvivor(1, { index: 50 }, BACKUP)], {}, UNRELATED],
  ["another cluster's backup", SERVING, OTHER_CLUSTER, UNRELATED],
  ["the backup's users", SERVING, { usersFromBackup: true }, { ...KEPT, users: "backup" }],
  ["the backup's leases", SERVING, { leasesFromBackup: true }, { ...KEPT, checksLeases: false }],
  ["a new machine", [makeMachine(1, BACKUP)], {}, undefined],
  ["damaged data", [makeSurvivor(1, DAMAGED, BACKUP)], {}, undefined],
  ["a recovery", [makeSurvivor(1, {}, BACKUP)], { time: undefined }, undefined],
])("a restore decides how to use the present data, for %s", ([, machines, options, carryover]) => {
  expect(decide(machines, options)).toEqual({ carryover, problem: undefined });
});

test("of the machines that have the backup, the one with the newest log restores it", () => {
  const machines = [makeSurvivor(1, {}, BACKUP), makeSurvivor(2, { index: 101 }, BACKUP)];
  expect(choose(machines, { time: "latest", size: 1 })).toBe("m2 backup-90");
  expect(decide(machines).problem).toBeUndefined();
});

test.for<[string, Machines, string]>([
  ["has no data", [makeMachine(1, BACKUP), serve(makeSurvivor(2))], "m2 has newer data"],
  ["is behind", [makeSurvivor(1, {}, BACKUP), serve(makeSurvivor(2))], "m2 has newer data"],
  ["would ignore the order", [makeSurvivor(1, {}, { ...BACKUP, carriesOver: undefined })], "cannot keep"],
])("a restore needs both flags if the only machine with the backup %s", ([, machines, text]) => {
  const { problem } = decide(machines);
  expect(problem?.problem).toContain(text);
  expect(problem?.advice).toContain("--users-from-backup --leases-from-backup");
  expect(decide(machines, BOTH_FLAGS).problem).toBeUndefined();
});
