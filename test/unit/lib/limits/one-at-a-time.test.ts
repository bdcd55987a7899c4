import { expect, onTestFinished, test, vi } from "vitest";
import { runOneAtATime, runRareWork } from "#lib/limits/one-at-a-time.ts";
import { Lane } from "#lib/limits/scheduler.ts";

test("a client's slow write waits for its previous one, while quick writes and other clients do not", async () => {
  const proposed: string[] = [];
  const first = Promise.withResolvers<void>();
  const propose = (name: string, ms: number, address = "192.0.2.8"): Promise<void> =>
    runOneAtATime(new Lane(address), ms, () => {
      proposed.push(name);
      return name === "first" ? first.promise : Promise.resolve();
    });
  const failing = propose("first", 1);
  const second = propose("second", 1);
  await propose("quick", 0);
  await propose("other", 1, "192.0.2.9");
  await expect.poll(() => proposed.toSorted()).toEqual(["first", "other", "quick"]);
  first.reject(new Error("lost"));
  await expect(failing).rejects.toThrow("lost");
  await second;
  expect(proposed.at(-1)).toBe("second");
});

test("work that never ends delays its client's next work by one second only", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const lane = new Lane("192.0.2.10");
  const hasStarted = Promise.withResolvers<void>();
  void runRareWork({ lane }, () => new Promise(() => hasStarted.resolve()));
  const next = vi.fn<() => Promise<void>>().mockResolvedValue();
  const done = runRareWork({ lane }, next);
  await hasStarted.promise;
  await vi.advanceTimersByTimeAsync(999);
  expect(next).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(1);
  await done;
});

test("rare work is charged after its end, and is skipped if its caller has left", async () => {
  const lane = new Lane("192.0.2.11");
  const charge = vi.spyOn(lane, "charge");
  const left = new AbortController();
  const skipped = vi.fn<() => Promise<void>>();
  const first = runRareWork({ lane }, () => Promise.resolve(left.abort(new Error("canceled"))));
  await expect(runRareWork({ lane, signal: left.signal }, skipped)).rejects.toThrow("canceled");
  await first;
  expect(skipped).not.toHaveBeenCalled();
  expect(Math.max(...charge.mock.calls.flat())).toBeGreaterThan(0);
});

test("a network has ten slow writes at a time, however many addresses it uses", async () => {
  const end = Promise.withResolvers<void>();
  const start = vi.fn<() => Promise<void>>(() => end.promise);
  const all = Array.from({ length: 12 }, (_, n) => runOneAtATime(new Lane(`198.51.100.${n}`), 0.1, start));
  await expect.poll(() => start.mock.calls.length, { interval: 1 }).toBe(10);
  await runOneAtATime(new Lane("203.0.113.1"), 0.1, () => Promise.resolve());
  expect(start).toHaveBeenCalledTimes(10);
  end.resolve();
  await Promise.all(all);
});
