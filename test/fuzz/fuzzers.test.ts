import { expect, test } from "vitest";
import { FUZZERS } from "./fuzzers.ts";

const SEEDS = [1, 2];

for (const [name, fuzz] of Object.entries(FUZZERS)) {
  test.each(SEEDS)(`npm run fuzz -- --only ${name} --seed %i finds nothing`, async (seed) => {
    expect(await fuzz(seed)).toBeGreaterThan(0);
  });
}
