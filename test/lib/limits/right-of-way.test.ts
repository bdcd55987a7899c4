import { expect, test } from "vitest";
import { RightOfWay, Usage } from "#lib/limits/right-of-way.ts";

/** Returns the share of ten seconds that a client gets which always has work, beside one with a request at each interval. */
function heavyShare(intervalMs: number): number {
  const [rightOfWay, heavy, light] = [new RightOfWay(), new Usage(0), new Usage(0)];
  let workedMs = 0;
  for (let now = 0; now < 10_000; now++) {
    if (now % intervalMs === 0) {
      rightOfWay.began(light, now);
      rightOfWay.used(light, now, 0.2);
    }
    if (rightOfWay.restMs(heavy, now) > 0) continue;
    rightOfWay.began(heavy, now);
    rightOfWay.used(heavy, now + 1, 1);
    workedMs++;
  }
  return workedMs / 10_000;
}

test("a heavy client gets a third of the time beside an active light one", () => {
  expect(heavyShare(20)).toBeCloseTo(1 / 3, 1);
});

test("a heavy client keeps over 95 % of the time beside one health check a second", () => {
  expect(heavyShare(1000)).toBeGreaterThan(0.95);
});

test("a heavy client never rests while it is alone", () => {
  expect(heavyShare(Number.NaN)).toBe(1);
});
