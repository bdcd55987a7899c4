import { expect, test } from "vitest";
import { checkSurvivors } from "#agent/cli/up/check-survivors.ts";

const DOWN = undefined;

test.for([
  ["both others of three serve", [3, 3]],
  ["one other of five is down", [5, 5, 5, DOWN]],
  ["two of five have left the cluster", [3, 3, DOWN, DOWN]],
] as const)("up destroys a machine if %s", ([, counts]) => {
  expect(() => checkSurvivors("infra1", counts)).not.toThrow();
});

test.for([
  ["it is the only one", [], "a cluster of 1 would lose its quorum"],
  ["there is only one other", [2], "a cluster of 2 would lose its quorum"],
  ["one other of three is down", [3, DOWN], "leave 1 working member, and the quorum is 2"],
  ["no other serves", [DOWN, DOWN], "leave 0 working members, and the quorum is 2"],
  ["a fourth voter was added by hand", [3, 4], "leave 2 working members, and the quorum is 3"],
] as const)("up does not destroy a machine if %s", ([, counts, reason]) => {
  expect(() => checkSurvivors("infra1", counts)).toThrow(reason);
});
