import { expect, test, vi } from "vitest";
import { parseTarget } from "#agent/cli/support/parse-target.ts";

test.for([
  "2026-01-31T00:04:25Z",
  "2026-01-31T00:04:25+0000",
  "2026-01-31T05:34:25+05:30",
  "2026-01-30 20:34:25 -0330",
  "2026-01-31 01:04:25+01",
  "2026-01-31 00:04:25 UTC",
  "2026-01-31 01:04:25.000 +0100 CET",
  "90m ago",
  "90 minutes ago",
  "1 hour 30 min ago",
  "5400 seconds ago",
])("--time accepts %s", (given) => {
  vi.spyOn(Date, "now").mockReturnValue(Date.parse("2026-01-31T01:34:25Z"));
  expect(parseTarget("--time", given, 0)).toEqual({ time: Date.parse("2026-01-31T00:04:25Z") });
});

test.for([
  "2026-01-31 00:04:25",
  "2026-01-31 00:04:25 CST",
  "2026-02-30 00:00 UTC",
  "5 months ago",
  "5 minutes",
])("--time rejects %s instead of guessing", (given) =>
  expect(() => parseTarget("--time", given, 0)).toThrow(`invalid --time "${given}"`),
);
