import { expect, test } from "vitest";
import { BlockingSyncPolicy } from "#etcd-core/wal/blocking-sync-policy.ts";

class Disk {
  readonly writes = new BlockingSyncPolicy();
  #now = 0;

  /** Simulates flushes, and returns whether the last one was allowed to block. */
  flush({ times = 1, entries = 1, pauseMs = 0.2, syncMs = 0.2 }): boolean {
    let mayBlock = false;
    for (let count = 0; count < times; count += 1) {
      const startedAt = this.#now + pauseMs;
      this.#now = startedAt + syncMs;
      mayBlock = this.writes.begin(entries, startedAt);
      this.writes.end(startedAt, this.#now);
    }
    return mayBlock;
  }
}

test("only a run of small flushes to a fast disk may block the main thread", () => {
  expect(new Disk().flush({ times: 100 })).toBe(true);
  expect(new Disk().flush({ times: 5 })).toBe(false);
  expect(new Disk().flush({ times: 100, entries: 3 })).toBe(false);
  expect(new Disk().flush({ times: 100, pauseMs: 100 })).toBe(false);
  expect(new Disk().flush({ times: 100, syncMs: 5 })).toBe(false);
});

test("a stalled disk blocks once, and not again until it has been fast for a while", () => {
  const disk = new Disk();
  expect(disk.flush({ times: 100 })).toBe(true);
  expect(disk.flush({ syncMs: 1000 })).toBe(true);
  expect(disk.flush({ times: 30 })).toBe(false);
  expect(disk.flush({ times: 100 })).toBe(true);
});

test("another client's request ends a run of blocking flushes", () => {
  const disk = new Disk();
  disk.flush({ times: 100 });
  disk.writes.interrupt();
  expect(disk.flush({ times: 5 })).toBe(false);
});
