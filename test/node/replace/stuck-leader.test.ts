import { expect, test } from "vitest";
import { EnvironmentError } from "#lib/errors.ts";
import { StuckLeader } from "#node/replace/stuck-leader.ts";

test.for([
  ["twice at most, after 8 seconds of refusals each", "unhealthy", () => true, [8, 17]],
  ["never while a voter keeps missing surveys", "unhealthy", (second: number) => second % 5 > 0, []],
  ["never for another failure", "unavailable", () => true, []],
] as const)("a leader that rejects a change is replaced %s", async ([, code, allAnswer, expected]) => {
  let second = 0;
  const moves: number[] = [];
  const stuck = new StuckLeader(() => second * 1000);
  const move = (): Promise<number> => Promise.resolve(moves.push(second));
  for (; second < 60; second++) {
    const error = new EnvironmentError(code, "rejected");
    await expect(stuck.watch(Promise.reject(error), allAnswer(second) ? move : undefined)).rejects.toBe(
      error,
    );
  }
  expect(moves).toEqual(expected);
});
