import { expect, test } from "vitest";
import { planMemory, SIZES } from "#discovery/config/memory-plan.ts";
import { readServeOptions } from "#discovery/config/serve-flags.ts";

const MIB = 1024 * 1024;

test.for([
  { limit: 512, heap: 304, budget: 152 },
  { limit: 512, heap: 4192, budget: 160 },
  { limit: 256, heap: 176, budget: 32 },
  { limit: 128, heap: 176, budget: 16 },
  { limit: 65_536, heap: 4192, budget: 2096 },
])("with $limit MiB of memory and a heap limit of $heap MiB, the budget is $budget MiB", (row) => {
  const plan = planMemory(row.limit * MIB, row.heap * MIB);
  const readBytes = 2 * plan.readsMax * SIZES.read;
  expect(plan.budgetBytes).toBe(row.budget * MIB);
  expect(plan.clients.hardBytes + plan.tokenCacheBytes + plan.dnsCacheBytes + readBytes).toBe(
    plan.budgetBytes,
  );
});

test("--memory-limit replaces the memory of the machine", () => {
  expect(readServeOptions(["--memory-limit=256"], {})?.memory).toMatchObject({
    limitBytes: 256 * MIB,
    budgetBytes: 32 * MIB,
  });
});
