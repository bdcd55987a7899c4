/** The pacing of a compaction's hash, with the reader on this thread and a clock that runs far ahead of the CPU time. */
import { expect, onTestFinished, test, vi } from "vitest";
import { getGenerationPath } from "#etcd-core/storage/generations.ts";
import { SqliteBackend } from "#etcd-core/storage/sqlite/sqlite-backend.ts";
import { createFile } from "#etcd-core/storage/sqlite/sqlite-file.ts";
import { type ViewMessage, ViewReader } from "#etcd-core/storage/sqlite/view-reader.ts";
import {
  BARRIER,
  BARRIER_STATE,
  createBarrier,
  markReady,
} from "#etcd-core/storage/sqlite/writer-protocol.ts";
import { createSnapFolder } from "../support/files.ts";
import { encodeTestKeyValue } from "../support/key-values.ts";

interface Scan {
  readonly isCompaction: boolean;
  /** How far the clock advances each time that it is read. */
  readonly stepMs: number;
  readonly shouldCloseWhileResting?: boolean;
}

async function hash(scan: Scan): Promise<{ reply: ViewMessage; rests: number }> {
  const folder = createSnapFolder();
  createFile(getGenerationPath(folder, 1));
  const backend = new SqliteBackend({ folder, generation: 1, unsafeNoFsync: true });
  backend.putRevision(2, 0, false, encodeTestKeyValue("a", "1"));
  await backend.close();
  const barrier = createBarrier();
  markReady(new Int32Array(barrier), 1);
  const reply = Promise.withResolvers<ViewMessage>();
  const reader = new ViewReader({ folder, barrier }, reply.resolve);
  onTestFinished(() => reader.handle({ type: "close" }));

  let now = 0;
  let rests = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => (now += scan.stepMs));
  const wait = vi.spyOn(Atomics, "wait").mockImplementation(() => {
    rests += 1;
    if (scan.shouldCloseWhileResting) Atomics.store(new Int32Array(barrier), BARRIER_STATE, BARRIER.ended);
    return "timed-out";
  });
  const { isCompaction } = scan;
  reader.handle({ type: "hashKv", call: 1, revision: 2, compactRevision: -1, isCompaction });
  clock.mockRestore();
  wait.mockRestore();
  return { reply: await reply.promise, rests };
}

test("only a compaction's hash rests, and only once it has taken a while", async () => {
  const paced = await hash({ isCompaction: true, stepMs: 60_000 });
  expect(paced.rests).toBeGreaterThan(0);
  expect(await hash({ isCompaction: true, stepMs: 100 })).toEqual({ reply: paced.reply, rests: 0 });
  expect(await hash({ isCompaction: false, stepMs: 60_000 })).toEqual({ reply: paced.reply, rests: 0 });
});

test("a hash fails if its view is closed while it rests", async () => {
  const closed = await hash({ isCompaction: true, stepMs: 60_000, shouldCloseWhileResting: true });
  expect(closed).toMatchObject({ reply: { failure: { code: "view_closed" } }, rests: 1 });
});
