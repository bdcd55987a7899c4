import { expect, test } from "vitest";
import { keepReporting } from "#client/reports/keep-reporting.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { createLogger } from "#lib/log/logger.ts";

test("reports continue through an outage, which is logged once, and stop if the service is not quorate", async () => {
  const down = new EnvironmentError("unreachable", "down");
  const outcomes = [undefined, down, down, undefined, undefined, new RefusedError("no_status", "foreign")];
  const report = (): Promise<void> => {
    const failure = outcomes.shift();
    return failure === undefined ? Promise.resolve() : Promise.reject(failure);
  };
  const lines: string[] = [];
  await keepReporting(
    report,
    () => Promise.resolve(),
    createLogger("info", (line) => lines.push(line)),
  );
  expect(outcomes).toEqual([]);
  expect(lines).toEqual([expect.stringContaining("failed to report"), expect.stringContaining("again")]);
});
