import { expect, test } from "vitest";
import { sortByName } from "#net/web/sort-by-name.ts";

test.for([
  ["numbers by their value", ["infra1", "infra2", "infra009", "infra10"]],
  ["every number in a name", ["ip-10-0-2-9", "ip-10-0-2-11", "ip-10-0-10-1"]],
  ["letters regardless of case", ["a", "B", "c"]],
  ["unnamed members last", ["a", "z", ""]],
] as const)("a list of members sorts %s", ([, names]) => {
  const reversed = names.toReversed().map((name) => ({ name }));
  expect(sortByName(reversed).map(({ name }) => name)).toEqual(names);
});
