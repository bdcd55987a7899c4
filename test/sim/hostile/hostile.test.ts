import { expect, test } from "vitest";
import { runHostileSeed } from "./run.ts";

// The stress tier runs enough seeds to cover every lie, fault and state.
test("the simulation of a hostile service gives the same run for the same seed", async () => {
  const { hash, failure } = await runHostileSeed(3);
  expect(failure, "replay: npm run sim -- --of hostile --seed 3 --trace").toBeUndefined();
  expect((await runHostileSeed(3, 10)).hash).toBe(hash);
  expect((await runHostileSeed(4)).hash).not.toBe(hash);
});
