import { beforeEach, expect, test, vi } from "vitest";
import { silentLogger } from "#lib/log/logger.ts";
import { CompactionRunner } from "#node/member/maintenance/compaction.ts";

const ENDLESS = new Promise<void>(() => {});

beforeEach(() => {
  vi.useFakeTimers();
  return () => void vi.useRealTimers();
});

/** Creates a runner for a compaction to revision 9 that takes this many batches. */
function createRunner(batches: number): { runner: CompactionRunner; work: { left: number } } {
  const work = { left: batches };
  const runner = new CompactionRunner({
    slice: () => --work.left > 0,
    keySpace: () => ({ compactedCount: 0, finishedCompactRevision: work.left > 0 ? -1 : 9, revision: 9 }),
    sleepMs: 10,
    metrics: { compactionPaused() {}, compactionFinished() {} },
    logger: silentLogger,
    failed: (error) => expect.unreachable(String(error)),
  });
  return { runner, work };
}

test("a small compaction does not wait for its hash", async () => {
  const { runner, work } = createRunner(20);
  runner.begin(ENDLESS);
  await vi.runAllTimersAsync();
  expect(work.left).toBe(0);
});

test("a large compaction waits for its own hash, but not for the hash of a later compaction", async () => {
  const { runner, work } = createRunner(50);
  const hash = Promise.withResolvers<void>();
  runner.begin(hash.promise);
  runner.begin(ENDLESS);
  await vi.runAllTimersAsync();
  const leftWhenDone = runner.waitUntilDone(9).then(() => work.left);
  expect(work.left).toBe(30);
  hash.resolve();
  await vi.runAllTimersAsync();
  expect(await leftWhenDone).toBe(0);
});

test("a compaction that is stopped while it waits for its hash releases its clients and stays stopped", async () => {
  const { runner, work } = createRunner(50);
  const hash = Promise.withResolvers<void>();
  runner.begin(hash.promise);
  await vi.runAllTimersAsync();
  const done = runner.waitUntilDone(9);
  runner.stop();
  await done;
  hash.resolve();
  await vi.runAllTimersAsync();
  expect(work.left).toBe(30);
});
