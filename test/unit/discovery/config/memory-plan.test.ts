import { expect, test } from "vitest";
import { planMemory } from "#discovery/config/memory-plan.ts";
import { readServeOptions } from "#discovery/config/serve-flags.ts";

const MIB = 1024 * 1024;

test.for([
  { limit: 512, heap: 304, budget: 152, slots: { small: 256, medium: 32, large: 4 } },
  { limit: 512, heap: 4192, budget: 160, slots: { small: 256, medium: 32, large: 4 } },
  { limit: 256, heap: 176, budget: 32, slots: { small: 64, medium: 8, large: 1 } },
  { limit: 128, heap: 176, budget: 16, slots: { small: 64, medium: 8, large: 1 } },
  { limit: 65_536, heap: 4192, budget: 2096, slots: { small: 3712, medium: 464, large: 58 } },
])("with $limit MiB of memory and a heap limit of $heap MiB, the budget is $budget MiB", (row) => {
  const plan = planMemory(row.limit * MIB, row.heap * MIB);
  const slotBytes = plan.budgetBytes / 16;
  expect(plan.slots).toEqual(row.slots);
  expect(plan.budgetBytes).toBe(row.budget * MIB);
  expect(plan.clients.hardBytes + plan.tokenCacheBytes + plan.dnsCacheBytes + slotBytes).toBe(
    plan.budgetBytes,
  );
});

test("--memory-limit replaces the memory of the machine", () => {
  expect(readServeOptions(["--memory-limit=256"], {})?.memory).toMatchObject({
    limitBytes: 256 * MIB,
    budgetBytes: 32 * MIB,
  });
});
