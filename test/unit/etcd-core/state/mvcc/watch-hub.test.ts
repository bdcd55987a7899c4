/**
 * One test for each rule of watches. watches-against-model.test.ts checks combinations of the rules against a model.
 */

import { describe, expect, test } from "vitest";
import { KeySpace } from "#etcd-core/state/mvcc/key-space.ts";
import type { WatchBatch } from "#etcd-core/state/mvcc/watch-event.ts";
import { FLUSH_BYTES } from "#etcd-core/state/mvcc/watch-hub.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { PlainLeases } from "./support/leases.ts";
import { buildDelete, buildPut, buildTxn, deleteOp, putOp } from "./support/requests.ts";
import { WatchLab } from "./support/watch-lab.ts";
import { Watcher } from "./support/watcher.ts";

describe("a watch", () => {
  test("receives its key's new puts and deletes when the hub is flushed", () => {
    const lab = new WatchLab();
    const watcher = new Watcher();
    lab.put("a", "0");
    const watch = lab.watch(watcher, "a");
    lab.put("a", "1");
    lab.put("b", "x");
    lab.space.deleteRange(buildDelete("a"));
    expect([watcher.received.length, watch.isSynced]).toEqual([0, false]);
    lab.hub.flush();
    expect(watcher.received).toEqual([{ watch, revision: 5, lines: ["put a=1 @3 v2", "delete a @5"] }]);
    expect(watch.isSynced).toBe(true);
    lab.hub.flush();
    expect(watcher.received.length).toBe(1);
  });

  test("with prevKv receives the previous value, if there was one", () => {
    const lab = new WatchLab();
    const watcher = new Watcher();
    lab.watch(watcher, "a", { rangeEnd: "\0", prevKv: true });
    lab.put("a", "1");
    lab.put("a", "2");
    lab.space.deleteRange(buildDelete("a"));
    lab.put("a", "3");
    lab.hub.flush();
    expect(watcher.received[0]?.lines).toEqual([
      "put a=1 @2 v1",
      "put a=2 @3 v2 was 1 @2",
      "delete a @4 was 2 @3",
      "put a=3 @5 v1",
    ]);
  });

  test("with prevKv gets no previous value from compacted history", () => {
    const lab = new WatchLab();
    const watcher = new Watcher();
    for (const value of ["1", "2", "3"]) lab.put("a", value);
    lab.space.compact(3);
    lab.watch(watcher, "a", { startRevision: 3, prevKv: true });
    lab.catchUp();
    expect(watcher.received[0]?.lines).toEqual(["put a=2 @3 v2", "put a=3 @4 v3 was 2 @3"]);
  });

  test("with noPut or noDelete receives neither the filtered events nor an empty batch", () => {
    const lab = new WatchLab();
    const puts = new Watcher();
    const deletes = new Watcher();
    lab.watch(puts, "a", { noDelete: true });
    lab.watch(deletes, "a", { noPut: true });
    lab.put("a", "1");
    lab.hub.flush();
    expect([puts.received.length, deletes.received.length]).toEqual([1, 0]);
    lab.space.deleteRange(buildDelete("a"));
    lab.hub.flush();
    expect([puts.received.length, deletes.received[0]?.lines]).toEqual([1, ["delete a @3"]]);
  });

  test("receives a transaction's changes together and in order", () => {
    const lab = new WatchLab();
    const watcher = new Watcher();
    lab.put("c");
    lab.watch(watcher, "a", { rangeEnd: "d" });
    lab.space.txn(buildTxn([putOp("b", "1"), deleteOp("c"), putOp("a", "2"), putOp("d", "3")]), false);
    lab.hub.flush();
    expect(watcher.received[0]?.lines).toEqual(["put b=1 @3 v1", "delete c @3", "put a=2 @3 v1"]);
  });

  test("receives no events before its start revision", () => {
    const lab = new WatchLab();
    const watcher = new Watcher();
    const watch = lab.watch(watcher, "a", { startRevision: 4 });
    expect(watch.isSynced).toBe(true);
    for (const value of ["1", "2", "3", "4"]) lab.put("a", value);
    lab.hub.flush();
    expect(watcher.received[0]?.lines).toEqual(["put a=3 @4 v3", "put a=4 @5 v4"]);
  });

  test("receives no events from before its creation, even unflushed ones", () => {
    const lab = new WatchLab();
    const first = new Watcher();
    const second = new Watcher();
    lab.watch(first, "a");
    lab.put("a", "1");
    lab.watch(second, "a");
    lab.put("a", "2");
    lab.hub.flush();
    expect([first.received[0]?.lines.length, second.received[0]?.lines]).toEqual([2, ["put a=2 @3 v2"]]);
  });

  test("shares one batch with a thousand other watches on the same key", () => {
    const lab = new WatchLab();
    const batches = new Set<WatchBatch>();
    let count = 0;
    for (let at = 0; at < 1000; at += 1) {
      const watcher = new Watcher();
      watcher.onBatch = (_watch, batch) => {
        batches.add(batch);
        count += 1;
      };
      lab.watch(watcher, "a");
    }
    lab.put("a", "1");
    lab.hub.flush();
    expect([count, batches.size]).toEqual([1000, 1]);
  });
});

describe("a watch receiver that is not ready", () => {
  test("receives everything later, from the history", () => {
    const lab = new WatchLab();
    const watcher = new Watcher();
    const watch = lab.watch(watcher, "a");
    lab.put("a", "1");
    lab.hub.flush();
    watcher.isReady = false;
    lab.put("a", "2");
    lab.hub.flush();
    lab.put("a", "3");
    lab.hub.flush();
    expect([watch.isSynced, lab.hub.unsyncedCount, lab.hub.watchCount]).toEqual([false, 1, 1]);
    expect(runToEnd(lab.hub.catchUp())).toBe(false);
    watcher.isReady = true;
    let wakes = 0;
    lab.hub.onBehind = () => {
      wakes += 1;
    };
    lab.hub.resume(watcher);
    expect(wakes).toBe(1);
    lab.catchUp();
    expect(watcher.getLines(watch)).toEqual(["put a=1 @2 v1", "put a=2 @3 v2", "put a=3 @4 v3"]);
    expect([watch.isSynced, lab.hub.unsyncedCount]).toEqual([true, 0]);
  });

  test("gets a batch only once it has room for the batch's size", () => {
    const lab = new WatchLab();
    let room = 100;
    const watcher = Object.assign(new Watcher(), { hasRoomFor: (bytes: number) => bytes <= room });
    lab.watch(watcher, "a");
    for (const value of ["short", "x".repeat(200)]) {
      lab.put("a", value);
      lab.hub.flush();
    }
    lab.hub.resume(watcher);
    lab.catchUp();
    expect(watcher.received.length).toBe(1);
    room = 1000;
    lab.hub.resume(watcher);
    lab.catchUp();
    expect(watcher.received.map(({ lines }) => lines.length)).toEqual([1, 1]);
  });

  test("stays synced while no event matches its watch", () => {
    const lab = new WatchLab();
    const watcher = new Watcher();
    const watch = lab.watch(watcher, "a");
    watcher.isReady = false;
    lab.put("b");
    lab.hub.flush();
    expect(watch.isSynced).toBe(true);
  });

  test("learns of a compaction when it is ready again", () => {
    const lab = new WatchLab();
    const watcher = new Watcher();
    const watch = lab.watch(watcher, "a");
    watcher.isReady = false;
    for (const value of ["1", "2", "3"]) lab.put("a", value);
    lab.hub.flush();
    lab.space.compact(3);
    lab.catchUp();
    expect(watcher.compactedAt.size).toBe(0);
    watcher.isReady = true;
    lab.hub.resume(watcher);
    lab.catchUp();
    expect(watcher.compactedAt).toEqual(new Map([[watch, 3]]));
    expect([watcher.received.length, lab.hub.watchCount, watch.isSynced]).toEqual([0, 0, false]);
    lab.hub.cancel(watch);
    expect(lab.hub.watchCount).toBe(0);
  });

  test("misses no event if it fills up in the middle of a flush or a slice", () => {
    const lab = new WatchLab();
    const watcher = new Watcher();
    const watches = [lab.watch(watcher, "a"), lab.watch(watcher, "a"), lab.watch(watcher, "a")];
    const fillUp = (): void => {
      watcher.isReady = false;
    };
    watcher.onBatch = fillUp;
    lab.put("a", "1");
    lab.hub.flush();
    expect([watcher.received.length, lab.hub.unsyncedCount]).toEqual([1, 2]);
    for (const expected of [2, 3]) {
      watcher.isReady = true;
      lab.hub.resume(watcher);
      lab.catchUp();
      expect(watcher.received.length).toBe(expected);
    }
    for (const watch of watches) expect(watcher.getLines(watch)).toEqual(["put a=1 @2 v1"]);
    expect(lab.hub.unsyncedCount).toBe(0);
  });
});

describe("catching up from history", () => {
  test("takes over when a flush has sent enough, and then serves one watch of a long event per step", () => {
    const lab = new WatchLab();
    const watcher = new Watcher();
    const watches = Array.from({ length: 12 }, () => lab.watch(watcher, "a"));
    lab.put("a", "x".repeat(FLUSH_BYTES / 8));
    lab.hub.flush();
    const counts = new Set([watcher.received.length]);
    for (const steps = lab.hub.catchUp(); steps.next().done !== true;) {
      counts.add(watcher.received.length);
      if (watcher.received.length === 10) lab.put("a", "later");
    }
    expect([...counts]).toEqual([8, 9, 10, 11]);
    lab.hub.flush();
    lab.catchUp();
    expect(watches.map((watch) => watcher.getLines(watch).length)).toEqual(watches.map(() => 2));
  });

  test("reads one long revision in steps, and sends none of it if a compaction comes between them", () => {
    const lab = new WatchLab();
    const watcher = new Watcher();
    for (let at = 0; at < 1000; at += 1) lab.put(`k${at}`);
    lab.space.deleteRange(buildDelete("k", "l"));
    const watch = lab.watch(watcher, "k", { rangeEnd: "l", startRevision: lab.space.revision });
    const steps = lab.hub.catchUp();
    expect(steps.next().done).toBe(false);
    lab.put("z");
    lab.space.compact(lab.space.revision);
    while (lab.space.compactSlice());
    expect(runToEnd(steps)).toBe(true);
    lab.catchUp();
    expect([watcher.getLines(watch), lab.hub.watchCount]).toEqual([[], 0]);
  });

  test("proceeds in slices, and watches take turns", () => {
    const lab = new WatchLab();
    const slow = new Watcher();
    const near = new Watcher();
    for (let at = 0; at < 5000; at += 1) lab.put("a", String(at));
    const first = lab.watch(slow, "a", { startRevision: 2 });
    const second = lab.watch(near, "a", { startRevision: 5000 });
    runToEnd(lab.hub.catchUp());
    expect([slow.getLines(first).length, near.getLines(second).length]).toEqual([1000, 0]);
    runToEnd(lab.hub.catchUp());
    expect([slow.getLines(first).length, near.getLines(second).length]).toEqual([1000, 2]);
    expect(lab.catchUp()).toBe(4);
    expect(slow.getLines(first).length).toBe(5000);
    expect(slow.received.every(({ lines, revision }) => lines.length === 1000 && revision === 5001)).toBe(
      true,
    );
  });

  test("reads one slice for all watches at nearby revisions", () => {
    const lab = new WatchLab();
    for (let at = 0; at < 900; at += 1) lab.put("a", String(at));
    const watchers = Array.from({ length: 100 }, () => new Watcher());
    const watches = watchers.map((watcher, at) => lab.watch(watcher, "a", { startRevision: 2 + at }));
    expect(lab.catchUp()).toBe(1);
    expect(watches.map((watch, at) => watchers[at]?.getLines(watch).length)).toEqual(
      watches.map((_, at) => 900 - at),
    );
  });

  test("a slice is bounded by the bytes that it reads", () => {
    const lab = new WatchLab();
    const watcher = new Watcher();
    for (let at = 0; at < 10; at += 1) lab.put("a", "x".repeat(400_000));
    lab.watch(watcher, "a", { startRevision: 2 });
    lab.catchUp();
    expect(watcher.received.map(({ lines }) => lines.length)).toEqual([3, 3, 3, 1]);
  });

  test("takes several slices if too many watches are behind for one", () => {
    const lab = new WatchLab();
    lab.put("a", "1");
    const watchers = Array.from({ length: 1200 }, () => new Watcher());
    for (const watcher of watchers) lab.watch(watcher, "a", { startRevision: 2 });
    expect(lab.catchUp()).toBe(3);
    expect(watchers.every(({ received: notified }) => notified.length === 1)).toBe(true);
  });

  test("reaches a watch that is queued behind a whole slice of blocked ones", () => {
    const lab = new WatchLab();
    const blocked = new Watcher();
    const ready = new Watcher();
    lab.put("a", "1");
    blocked.isReady = false;
    for (let at = 0; at < 600; at += 1) lab.watch(blocked, "a", { startRevision: 2 });
    const watch = lab.watch(ready, "a", { startRevision: 2 });
    lab.catchUp();
    expect(ready.getLines(watch)).toEqual(["put a=1 @2 v1"]);
  });

  test("shares one batch among the watches of the same range", () => {
    const lab = new WatchLab();
    const watcher = new Watcher();
    const batches = new Set<WatchBatch>();
    watcher.onBatch = (_watch, batch) => void batches.add(batch);
    lab.put("a", "1");
    for (let at = 0; at < 3; at += 1) lab.watch(watcher, "a", { startRevision: 2 });
    lab.catchUp();
    expect([watcher.received.length, batches.size]).toEqual([3, 1]);
  });

  test("a start before the compact revision fails, and a start at it succeeds", () => {
    const lab = new WatchLab();
    const watcher = new Watcher();
    for (const value of ["1", "2", "3"]) lab.put("a", value);
    lab.space.compact(3);
    while (lab.space.compactSlice());
    const tooOld = lab.watch(watcher, "a", { startRevision: 2 });
    const oldEnough = lab.watch(watcher, "a", { startRevision: 3 });
    lab.catchUp();
    expect([...watcher.compactedAt]).toEqual([[tooOld, 3]]);
    expect(watcher.getLines(oldEnough)).toEqual(["put a=2 @3 v2", "put a=3 @4 v3"]);
  });
});

describe("a watch that is cancelled", () => {
  test("during a delivery to another watch, receives nothing more", () => {
    const lab = new WatchLab();
    const watcher = new Watcher();
    const watches = [lab.watch(watcher, "a"), lab.watch(watcher, "a")];
    const old = [
      lab.watch(watcher, "b", { startRevision: 1 }),
      lab.watch(watcher, "b", { startRevision: 1 }),
    ];
    watcher.onBatch = (notified) => {
      for (const watch of [...watches, ...old]) if (watch !== notified) lab.hub.cancel(watch);
    };
    lab.put("b");
    lab.catchUp();
    expect(watcher.received.map(({ watch }) => watch)).toEqual([old[0]]);
    const again = [lab.watch(watcher, "a"), lab.watch(watcher, "a")];
    watches.push(...again);
    lab.put("a");
    lab.hub.flush();
    expect(watcher.received.map(({ watch }) => watch)).toEqual([old[0], again[0]]);
    expect(lab.hub.watchCount).toBe(1);
  });

  test("is removed whether it is synced, blocked or catching up", () => {
    const lab = new WatchLab();
    const watcher = new Watcher();
    lab.put("a");
    const synced = lab.watch(watcher, "a");
    const blocked = lab.watch(watcher, "b");
    const behind = lab.watch(new Watcher(), "a", { startRevision: 2 });
    watcher.isReady = false;
    lab.put("b");
    lab.hub.flush();
    expect([lab.hub.watchCount, lab.hub.unsyncedCount]).toEqual([3, 2]);
    for (const watch of [synced, blocked, behind]) lab.hub.cancel(watch);
    for (const watch of [synced, blocked, behind]) lab.hub.cancel(watch);
    expect([lab.hub.watchCount, lab.hub.unsyncedCount]).toEqual([0, 0]);
  });
});

test("a watch created during a delivery receives the later events", () => {
  const lab = new WatchLab();
  const watcher = new Watcher();
  const late = new Watcher();
  lab.watch(watcher, "a");
  watcher.onBatch = () => {
    watcher.onBatch = undefined;
    lab.watch(late, "a");
  };
  lab.put("a", "1");
  lab.hub.flush();
  lab.put("a", "2");
  lab.hub.flush();
  expect(late.received.map(({ lines }) => lines)).toEqual([["put a=2 @3 v2"]]);
});

test("when a snapshot replaces the keyspace, its newer events are delivered", () => {
  const lab = new WatchLab();
  const watcher = new Watcher();
  const watch = lab.watch(watcher, "a", { rangeEnd: "\0" });
  const future = lab.watch(watcher, "a", { startRevision: 9 });
  lab.put("a", "1");
  const other = runToEnd(KeySpace.openInSteps(lab.backend, new PlainLeases(new Set())));
  other.put(buildPut("b", "2"));
  lab.hub.moveTo(other);
  expect([watch.isSynced, future.isSynced]).toEqual([false, true]);
  lab.catchUp();
  other.put(buildPut("c", "3"));
  lab.hub.flush();
  expect(watcher.getLines(watch)).toEqual(["put a=1 @2 v1", "put b=2 @3 v1", "put c=3 @4 v1"]);
  expect(watcher.getLines(future)).toEqual([]);
});

test("the count of pending events has each unflushed event once for each watch", () => {
  const lab = new WatchLab();
  const watcher = new Watcher();
  for (const key of ["a", "a", "a", "b"]) lab.watch(watcher, key);
  for (const key of ["a", "a", "b", "c"]) lab.put(key);
  expect(lab.hub.pendingCount).toBe(7);
  lab.hub.flush();
  expect(lab.hub.pendingCount).toBe(0);
});
