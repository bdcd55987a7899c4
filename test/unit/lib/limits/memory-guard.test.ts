import { expect, onTestFinished, test, vi } from "vitest";
import { MemoryGuard } from "#lib/limits/memory-guard.ts";
import { BlindSpot } from "#lib/log/blind-spot.ts";
import { createLogger } from "#lib/log/logger.ts";

test("a guard that cannot read the resident size says so once, and says when it can again", () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  const lines: string[] = [];
  const blindSpot = new BlindSpot(createLogger("info", (line) => void lines.push(line)));
  const use = { heapBytes: 1, residentBytes: 1 };
  const guard = new MemoryGuard(
    { limits: { heapBytes: 100, residentBytes: 100 }, connections: new Set(), onReset() {}, blindSpot },
    { measure: () => use, collectGarbage() {} },
  );
  for (const residentBytes of [1, 0, 1]) {
    use.residentBytes = residentBytes;
    vi.advanceTimersByTime(1000);
  }
  guard.close();
  expect(lines).toEqual([expect.stringContaining("only the heap"), expect.stringContaining("works again")]);
});
