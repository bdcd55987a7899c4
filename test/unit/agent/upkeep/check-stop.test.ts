import { expect, test } from "vitest";
import type { LocalState } from "#agent/state/local-state.ts";
import { checkStop } from "#agent/upkeep/check-stop.ts";

const AWAITED_INDEX = 500;

test.for([
  { lagMs: 0, isReady: true, waitedMs: 0 },
  { lagMs: 20, isReady: true, waitedMs: 50 },
  { lagMs: 400, isReady: true, waitedMs: 500 },
  { lagMs: 600, isReady: false, waitedMs: 500 },
])("a voter that is $lagMs ms behind delays the answer by $waitedMs ms", async ({ lagMs, ...expected }) => {
  let waitedMs = 0;
  // The timeout for the agents' responses has a signal of its own, and never expires here.
  const { signal } = new AbortController();
  const clock = (scope: AbortSignal) => ({
    sleep: (ms: number) => (scope === signal ? Promise.resolve((waitedMs += ms)) : new Promise(() => {})),
  });
  const local = { readStatus: () => Promise.resolve({}), token: {}, machine: { clock } };
  const { isReady } = await checkStop(local as unknown as LocalState, signal, (_, awaitedIndex) => {
    expect(awaitedIndex).toBe(waitedMs === 0 ? undefined : AWAITED_INDEX);
    return waitedMs >= lagMs
      ? { isReady: true, reason: "" }
      : { isReady: false, reason: "", awaitedIndex: AWAITED_INDEX };
  });
  expect({ isReady, waitedMs }).toEqual(expected);
});
