import { expect, test } from "vitest";
import { assessCluster } from "#agent/rules/health/assess-cluster.ts";
import type { SecretStatus } from "#agent/rules/machine-status.ts";
import type { AnsweringMachine } from "#agent/rules/machine-survey.ts";
import { makeAttempt, makeMachine, makeReport, makeSurvey, makeSurvivor, RUNS, serve } from "../builders.ts";

const OLD = { id: "01d", hasBackup: true };
const NEW = { id: "e3", succeeds: OLD.id, hasBackup: false };
const SECRETS: Readonly<Record<string, readonly SecretStatus[]>> = {
  old: [OLD],
  both: [NEW, OLD],
  new: [NEW],
  swapped: [OLD, NEW],
  forged: [NEW, { ...OLD, succeeds: NEW.id }],
  unrelated: [NEW, { ...OLD, id: "f" }],
  backedUp: [{ ...NEW, hasBackup: true }, OLD],
};

/**
 * Evaluates the replacement of a secret.
 * @param holdings One word for each machine, which says what secrets it has. A fourth machine is a spare, and "!" marks
 * a member without a leader.
 */
function evaluate(holdings: string, command = "both", more: Partial<AnsweringMachine> = {}) {
  const machines = holdings.split(" ").flatMap((word, at) => {
    if (word === "silent") return [];
    const fields = { ...more, secrets: SECRETS[word.replace("!", "")] };
    if (at === 3) return makeMachine(4, fields);
    const machine = makeSurvivor(at + 1, {}, fields);
    return word.endsWith("!") ? machine : serve(machine);
  });
  return assessCluster(makeSurvey(machines), { report: makeReport(), secrets: SECRETS[command] });
}

test.for([
  ["old old old", "both", 1, [1], "m1,m2,m3"],
  ["old old old", "swapped", 1, [1], "m1,m2,m3"],
  ["old old old", "forged", 1, [1], "m1,m2,m3"],
  ["both old old", "old", 1, [1], "m2,m3"],
  ["swapped swapped swapped", "old", 1, [1], "m1,m2,m3"],
  ["both both unrelated", "both", 1, [1], "m3"],
  ["both both both old", "both", 1, [1], "m4"],
  ["both! old old", "both", 1, [], "m2,m3"],
  ["both both silent", "both", 1, [], "m3"],
  ["new both old", "both", 1, [], "m3"],
  ["both both both", "old", 2, [2, 3], "m1,m2,m3"],
  ["new both both", "new", 3, [3], "m2,m3"],
  ["new new silent", "both", 3, [], "m3"],
  ["new new new!", "both", 3, [], ""],
  ["new new new", "both", "done", [], ""],
] as const)(
  "machines with the secrets %s, asked with %s, are at step %s, and the safe steps are %j",
  ([holdings, command, ...expected]) => {
    const { rotation } = evaluate(holdings, command);
    expect([rotation?.step, rotation?.safeSteps, rotation?.remaining.join()]).toEqual(expected);
  },
);

test.for([
  ["old old old", "old"],
  ["new new silent", "new"],
  ["new new new", "unrelated"],
] as const)(
  "machines with the secrets %s, asked with %s, show no replacement of the secret",
  ([holdings, command]) => expect(evaluate(holdings, command).rotation).toBeUndefined(),
);

test.for([
  ["new! old old", "both", "secret_missing", "m1"],
  ["new new old!", "both", "secret_missing", "m3"],
  ["old swapped old", "old", "secrets_swapped", "m2"],
  ["new new new", "swapped", "secrets_swapped", undefined],
] as const)(
  "machines with the secrets %s, asked with %s, get the finding %s first",
  ([holdings, command, ...expected]) => {
    const [first] = evaluate(holdings, command).findings;
    expect([first?.code, first?.machines[0]]).toEqual(expected);
  },
);

test("step 3 waits for a backup with the new secret", () => {
  expect(evaluate("both both both", "both", { takesBackups: true }).rotation?.safeSteps).toEqual([2]);
  expect(evaluate("new both both", "both", { takesBackups: true }).rotation?.safeSteps).toEqual([]);
  expect(evaluate("both backedUp both", "old", { takesBackups: true }).rotation?.safeSteps).toEqual([2, 3]);
});

test("no step is safe during a recovery", () => {
  expect(evaluate("both both both", "both", { attempts: [makeAttempt()] }).rotation?.safeSteps).toEqual([]);
});

test("a command with only the new secret asks for the old one if the machines reject it", () => {
  const foreign = { agent: { type: "foreign", text: "", isOtherToken: true }, peer: RUNS } as const;
  const survey = makeSurvey([], { 1: foreign, 2: foreign, 3: foreign });
  const { rotation, findings } = assessCluster(survey, { report: makeReport(), secrets: [NEW] });
  expect(rotation).toMatchObject({ step: 1, safeSteps: [], remaining: ["m1", "m2", "m3"] });
  expect(findings.filter(({ advice }) => !advice.includes("QUORATE_PREVIOUS_JOIN_URL"))).toEqual([]);
});
