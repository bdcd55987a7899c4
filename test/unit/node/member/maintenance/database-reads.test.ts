/** Only a few whole-database reads run at a time and the others wait, because a backend allows at most eight views. */
import { expect, type Mock, test, vi } from "vitest";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { V3Machine } from "#etcd-core/state/v3-machine.ts";
import type { BackendView } from "#etcd-core/storage/backend.ts";
import { DatabaseReads } from "#node/member/maintenance/database-reads.ts";

const AT_ONCE = 3;
const WAITING_MAX = 200;

interface Opened {
  readonly reads: DatabaseReads;
  readonly takeView: Mock<() => BackendView>;
  readonly close: Mock<() => void>;
}

function open(): Opened {
  const close = vi.fn<() => void>();
  const takeView = vi.fn<() => BackendView>(() => ({ close }) as unknown as BackendView);
  const reads = new DatabaseReads(() => ({ backend: { takeView } }) as unknown as V3Machine);
  return { reads, takeView, close };
}

const turns = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test("queued reads start in order as running reads succeed or fail", async () => {
  const { reads, takeView, close } = open();
  const ends = Array.from({ length: 6 }, () => Promise.withResolvers<number>());
  const all = Promise.allSettled(ends.map(({ promise }) => reads.read(() => promise)));
  await turns();
  expect(takeView).toHaveBeenCalledTimes(AT_ONCE);
  ends[1]?.reject(RPC_ERRORS.corrupt);
  ends[0]?.resolve(0);
  await turns();
  expect([takeView.mock.calls.length, close.mock.calls.length]).toEqual([5, 2]);
  for (const [at, end] of ends.entries()) end.resolve(at);
  expect((await all).map((each) => (each.status === "fulfilled" ? each.value : each.status))).toEqual([
    0,
    "rejected",
    2,
    3,
    4,
    5,
  ]);
  expect(close).toHaveBeenCalledTimes(6);
  expect(await reads.read(() => Promise.resolve("again"))).toBe("again");
});

test("a queued read that was aborted takes no view", async () => {
  const { reads, takeView } = open();
  const end = Promise.withResolvers<void>();
  const busy = Array.from({ length: AT_ONCE }, () => reads.read(() => end.promise));
  const gone = new AbortController();
  const left = reads.read(() => Promise.resolve("read"), gone.signal);
  const next = reads.read(() => Promise.resolve("read"));
  gone.abort(RPC_ERRORS.requestCanceled);
  end.resolve();
  await expect(left).rejects.toBe(RPC_ERRORS.requestCanceled);
  expect(await next).toBe("read");
  await Promise.all(busy);
  expect(takeView).toHaveBeenCalledTimes(AT_ONCE + 1);
});

test("a read is rejected if the queue is full, and all queued reads are when the member stops", async () => {
  const { reads } = open();
  const end = Promise.withResolvers<void>();
  const busy = Array.from({ length: AT_ONCE }, () => reads.read(() => end.promise));
  const waiting = Array.from({ length: WAITING_MAX }, () => reads.read(() => Promise.resolve()));
  const results = Promise.allSettled(waiting);
  await expect(reads.read(() => Promise.resolve())).rejects.toBe(RPC_ERRORS.tooManyRequests);
  reads.stop();
  for (const each of await results) expect(each).toEqual({ status: "rejected", reason: RPC_ERRORS.stopped });
  await expect(reads.read(() => Promise.resolve())).rejects.toBe(RPC_ERRORS.stopped);
  end.resolve();
  await Promise.all(busy);
});
