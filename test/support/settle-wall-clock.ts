/** Keeps a test that fakes the time from affecting later tests through `wallClock`, which the whole process shares. */
import { vi } from "vitest";
import { wallClock } from "#lib/time/wall-clock.ts";

const YEAR_MS = 365 * 86_400_000;

/**
 * `wallClock` sees the return to real time as a jump, and distrusts the time for a minute. This function skips that
 * minute.
 */
export function settleWallClock(): void {
  const { earliest, latest } = wallClock.read();
  if (earliest === latest) return;
  const system = Date.now();
  const monotonic = performance.now();
  const spies = [
    vi.spyOn(Date, "now").mockReturnValue(system + YEAR_MS),
    vi.spyOn(performance, "now").mockReturnValue(monotonic + YEAR_MS),
  ];
  wallClock.read();
  for (const spy of spies) spy.mockRestore();
}
