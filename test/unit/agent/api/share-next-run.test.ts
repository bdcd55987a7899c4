import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { shareNextRun } from "#agent/api/status-port.ts";

test("callers that arrive during a run share the next one, which begins after it", async () => {
  const slow = Promise.withResolvers<number>();
  let runs = 0;
  const read = shareNextRun(() => (++runs === 1 ? slow.promise : Promise.resolve(runs)), 0);
  const first = read();
  await nextTurn();
  const later = [read(), read()];
  await nextTurn();
  expect(runs).toBe(1);
  slow.resolve(1);
  expect(await Promise.all([first, ...later])).toEqual([1, 2, 2]);
});

test("a caller waits for the interval instead of getting the last result", async () => {
  let runs = 0;
  const read = shareNextRun(() => Promise.resolve(++runs), 3_600_000);
  expect(await read()).toBe(1);
  expect(await Promise.race([read(), nextTurn("waiting")])).toBe("waiting");
});

test("a run that fails does not affect the next one", async () => {
  let runs = 0;
  const read = shareNextRun(
    () => (++runs === 1 ? Promise.reject(new Error("no")) : Promise.resolve(runs)),
    0,
  );
  await expect(read()).rejects.toThrow("no");
  expect(await read()).toBe(2);
});
