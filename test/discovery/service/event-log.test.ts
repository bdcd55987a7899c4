import { expect, onTestFinished, test, vi } from "vitest";
import { EventLog } from "#discovery/service/event-log.ts";
import { createLogger } from "#lib/log/logger.ts";

test("a flood of one kind of refusal is counted, and does not hide other kinds", () => {
  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const lines: unknown[] = [];
  const events = new EventLog(createLogger("info", (line) => lines.push(JSON.parse(line))));
  for (let n = 0; n < 130; n++) events.refused("key refused", undefined, undefined, {});
  events.refused("registration refused", undefined, undefined, {});
  now.mockReturnValue(1000);
  events.refused("key refused", undefined, undefined, {});
  expect(lines.slice(100)).toMatchObject([
    { msg: "registration refused" },
    { msg: "key refused", skipped: 30 },
  ]);
});
