import { expect, test } from "vitest";
import { STORE } from "#test/support/test-store.ts";
import { FUZZERS } from "./fuzzers.ts";

const SEEDS = [1, 2];

for (const [name, fuzz] of Object.entries(FUZZERS)) {
  // The other fuzzers use no store.
  if (STORE === "etcd" && name !== "tokens") continue;
  test.each(SEEDS)(`node scripts/fuzz.ts --only ${name} --seed %i finds nothing`, async (seed) => {
    expect(await fuzz(seed)).toBeGreaterThan(0);
  });
}
