import { expect, test } from "vitest";
import { assessCluster } from "#agent/rules/health/assess-cluster.ts";
import { compareSettings, describeChanges } from "#agent/rules/health/compare-settings.ts";
import type { AnsweringMachine } from "#agent/rules/machine-survey.ts";
import { makeMachine, makeSurvey, makeSurvivor } from "../builders.ts";

const QUOTA = { "--quota-backend-bytes": "8000000000" };

function compare(...changes: readonly Partial<AnsweringMachine>[]) {
  return compareSettings(changes.map((change, at) => makeMachine(at + 1, change)));
}

function assess(more: Partial<AnsweringMachine>, member: Partial<AnsweringMachine["member"]> = {}) {
  const machines = [1, 2, 3].map((n) =>
    makeSurvivor(
      n,
      {},
      { ...more, member: { role: n === 1 ? "leader" : "follower", serves: true, ...member } },
    ),
  );
  return assessCluster(makeSurvey(machines), {});
}

test("a machine with another setting is named in a warning, even if it is only a spare", () => {
  expect(compare({ settings: QUOTA }, {}, { settings: QUOTA })).toMatchObject([
    {
      code: "settings_differ",
      severity: "warning",
      machines: ["m2"],
      problem: "the machines differ in --quota-backend-bytes: m1, m3 have 8000000000; m2 has the default",
    },
  ]);
});

test("the versions of quorate are compared", () => {
  const newer = { version: "0.6.0" };
  expect(compare(newer, newer, { version: "0.5.0" }).map(({ problem }) => problem)).toEqual([
    "the machines differ in their version of quorate: m1, m2 have 0.6.0; m3 has 0.5.0",
  ]);
});

test("the versions of etcd are compared, but not with a node's", () => {
  const [old, patched] = [{ programVersion: { own: "3.5.16" } }, { programVersion: { own: "3.5.30" } }];
  expect(compare(old, patched, patched)).toMatchObject([{ code: "versions_differ", machines: ["m1"] }]);
  expect(compare(old, { programVersion: { own: "3.7.1", isNode: true } })).toEqual([]);
});

test("a machine that lacks a revoked serial number is an error", () => {
  const findings = compare(
    { settings: { "--revoked": "a,b" } },
    { settings: { "--revoked": "b" } },
    { settings: {} },
  );
  expect(findings).toMatchObject([
    {
      code: "revoked_differs",
      severity: "error",
      machines: ["m2"],
      problem: expect.stringMatching(/revoked: a$/),
    },
    { code: "revoked_differs", machines: ["m3"], problem: expect.stringMatching(/revoked: a,b$/) },
  ]);
});

test("a restart's changes are described", () => {
  const before = makeMachine(1, { settings: { "--max-txn-ops": "9" }, programVersion: { own: "3.5.16" } });
  const after = makeMachine(1, { settings: QUOTA, programVersion: { own: "3.5.30" } });
  expect(describeChanges(before, after)).toEqual([
    "etcd is now 3.5.30",
    "--max-txn-ops is now the default",
    "--quota-backend-bytes is now 8000000000",
  ]);
});

test("a cluster whose members ignore the revoked certificates is degraded", () => {
  const warnings = [{ problem: "--revoked has no effect", ignoresRevoked: true }];
  expect(assess({ warnings })).toMatchObject({ state: "degraded", findings: [{ code: "revoked_ignored" }] });
});

test.for([
  ["3.4.23", "3.4.44"],
  ["3.5.29", "3.5.30"],
  ["3.6.10", "3.6.11"],
  ["3.5.30", undefined],
  ["3.7.0", undefined],
] as const)("with users on etcd %s, the status advises %s", ([version, fixed]) => {
  const { findings } = assess({}, { version, hasUsers: true });
  const advised = findings.map(({ code, advice }) => [code, advice?.match(/3\.\d\.\d+/)?.[0]]);
  expect(advised).toEqual(fixed === undefined ? [] : [["users_unconfined", fixed]]);
  expect(assess({}, { version }).findings).toEqual([]);
});
