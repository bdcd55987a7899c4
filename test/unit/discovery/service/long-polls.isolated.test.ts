/** Long polls at a front end that shares its registry, and may therefore miss changes or hear of them late. */

import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import type { ChangeListener, SyncListeners } from "#discovery/registry/change-listeners.ts";
import type { LiveTokens, TokenLookup } from "#discovery/service/live-tokens.ts";
import { LongPolls, type WaitRequest } from "#discovery/service/long-polls.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { HOUR_MS, NOW, newCluster, request, rules, TOKEN, withRegistrations } from "../support/make.ts";

/** The token was created at index 2, and its first member gets index 3. */
const EMPTY = newCluster(3);
const JOINED = withRegistrations(EMPTY, request(1));

async function openPoll(changes: Partial<WaitRequest> = {}) {
  const tokens = {
    now: vi.fn<() => number>(() => NOW),
    find: vi.fn<LiveTokens["find"]>().mockResolvedValue({ type: "live", cluster: EMPTY, index: 2 }),
    onChange: vi.fn<(listener: ChangeListener, sync: SyncListeners) => void>(),
  };
  const polls = new LongPolls(tokens as unknown as LiveTokens, silentLogger, rules());
  onTestFinished(() => polls.close());
  const signal = new AbortController().signal;
  const wait = () =>
    polls.wait({ token: TOKEN, id: undefined, waitIndex: 3, timeoutMs: 2 * HOUR_MS, signal, ...changes });
  const outcome = wait();
  await nextTurn();
  const [notify, sync] = tokens.onChange.mock.calls[0] ?? [];
  return { polls, tokens, outcome, wait, notify, reset: sync?.onReset };
}

test.for<[string, TokenLookup, string]>([
  ["a member has registered", { type: "live", cluster: JOINED, index: 3 }, "event"],
  ["the token has disappeared", { type: "unknown", index: 3 }, "gone"],
  ["a restore has lowered the index", { type: "live", cluster: EMPTY, index: 1 }, "stale"],
  [
    "the token was created again",
    { type: "live", cluster: { ...EMPTY, createdIndex: 3 }, index: 3 },
    "stale",
  ],
])("a long poll whose front end has missed that %s still ends", async ([, found, type]) => {
  const { tokens, outcome, reset } = await openPoll();
  tokens.find.mockResolvedValue(found);
  reset?.();
  expect(await outcome).toMatchObject({ type });
});

test("after missed changes, a long poll stays open if its token is unchanged, and ends if the token cannot be read", async () => {
  const { polls, tokens, outcome, reset } = await openPoll();
  reset?.();
  await nextTurn();
  expect(polls.size).toBe(1);
  tokens.find.mockRejectedValue(new Error("unreachable"));
  reset?.();
  expect(await outcome).toEqual({ type: "quiet" });
});

test("a long poll ignores a late notification of a change that its own read already included", async () => {
  const { outcome, notify } = await openPoll();
  notify?.({ token: TOKEN, before: EMPTY, after: undefined }, 2);
  notify?.({ token: TOKEN, before: EMPTY, after: JOINED }, 3);
  expect(await outcome).toEqual({ type: "event", member: JOINED.members[0], index: 3 });
});

test.for([
  [0, "current"],
  [3, "watched"],
] as const)("a long poll from index %i reads the %s state", async ([waitIndex, freshness]) => {
  const { tokens } = await openPoll({ waitIndex });
  expect(tokens.find).toHaveBeenCalledWith(TOKEN, freshness);
});

test("a long poll ends as gone at its token's expiry, and leaves no timer", async () => {
  stopClock("setTimeout", "clearTimeout");
  const { polls, tokens, outcome, wait } = await openPoll();
  tokens.now.mockReturnValue(NOW + HOUR_MS);
  tokens.find.mockResolvedValueOnce({ type: "unknown", index: 3 });
  vi.advanceTimersByTime(HOUR_MS);
  expect(await outcome).toEqual({ type: "gone" });

  const second = wait();
  await nextTurn();
  polls.close();
  expect([await second, await wait(), vi.getTimerCount()]).toEqual([{ type: "quiet" }, { type: "quiet" }, 0]);
});
