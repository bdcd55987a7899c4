import { expect, test } from "vitest";
import { checkQuota } from "#agent/rules/space.ts";
import { makeSized } from "./other-members.ts";

test("a newcomer with a lower quota that the database would fill is told the members' quota", () => {
  expect(() => checkQuota(500e6, [makeSized(450), makeSized(600)])).toThrow(
    /quota of 500 MB .* database of 450 MB.*--quota-backend-bytes to 1000000000/,
  );
});

test.for([
  ["has room for one voter's database", 500e6, [makeSized(449), makeSized(600)]],
  ["has the same quota as a cluster that is nearly full", 1e9, [makeSized(990)]],
  ["hears from no agent", 1, []],
] as const)("a newcomer passes if it %s", ([, quotaBytes, voters]) => {
  expect(() => checkQuota(quotaBytes, voters)).not.toThrow();
});
