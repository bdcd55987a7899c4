/** Makes rate limits and timeouts independent of the speed of the machine. */
import { onTestFinished, vi } from "vitest";

type Faked = "Date" | "setTimeout" | "clearTimeout" | "setInterval" | "clearInterval";

/** Stops `performance.now()` and the named globals until the test ends. `vi.advanceTimersByTime` advances them. */
export function stopClock(...more: readonly Faked[]): void {
  vi.useFakeTimers({ toFake: ["performance", ...more] });
  onTestFinished(() => void vi.useRealTimers());
}

/** Makes each reading of `performance.now()` take `ms`, so the scheduler slices work alike on every machine. */
export function stepClock(ms: number): void {
  let now = performance.now();
  vi.spyOn(performance, "now").mockImplementation(() => (now += ms));
}
