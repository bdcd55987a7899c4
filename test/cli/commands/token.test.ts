import { expect, test } from "vitest";
import { listText } from "#cli/commands/token/text.ts";
import type { TokenSummary } from "#wire/discovery/admin-api.ts";

const rowOf = (problem: string): string => {
  const token = {
    hash: "0123456789ab",
    state: "waiting",
    size: 3,
    registered: 1,
    created_at: "1970-01-01",
    problem,
  };
  return listText([token as TokenSummary], 0).split("\n")[1] ?? "";
};

test("the token list shows the cause of a refusal without its remedy, and cuts a long cause", () => {
  const cause = 'refused 10.0.1.11: the name "infra1" is taken by http://10.0.1.10:2380';
  expect(rowOf(`${cause}; give each member a unique --name`).endsWith(cause)).toBe(true);
  expect(rowOf("x".repeat(1000))).toMatch(/ x{100}…$/);
});
