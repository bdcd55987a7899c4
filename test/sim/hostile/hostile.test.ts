import { expect, test } from "vitest";
import { runHostileSeed } from "./run.ts";

// The stress tier runs enough seeds to cover every lie, fault and state.
test("the simulation of a hostile service gives the same run for the same seed", async () => {
  const { hash, failure } = await runHostileSeed(3);
  expect(failure, "replay: npm run sim -- --of hostile --seed 3 --trace").toBeUndefined();
  expect((await runHostileSeed(3, 10)).hash).toBe(hash);
  expect((await runHostileSeed(4)).hash).not.toBe(hash);
});

test("`quorate adopt` heals a token that the service has falsely called deleted and then lost", async () => {
  const seed = 520_896_022;
  const { failure, lines, states } = await runHostileSeed(seed, 100);
  expect(failure, `replay: npm run sim -- --of hostile --seed ${seed} --trace`).toBeUndefined();
  expect(lines.join("\n")).toContain("operator: runs `quorate adopt`");
  expect(states.healed).toBe(1);
});
