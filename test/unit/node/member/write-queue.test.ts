/** The order of writes, with a WAL and a snapshot folder whose completion the test controls. */
import { describe, expect, test } from "vitest";
import type { V3Machine } from "#etcd-core/state/v3-machine.ts";
import { WriteQueue } from "#node/member/write-queue.ts";
import type { DiskWrite } from "#node/replica/effects.ts";
import { EMPTY_CONF_STATE } from "#raft/conf.ts";
import { NO_BYTES, type Snapshot } from "#raft/message.ts";
import { openV3 } from "#test/support/v3-state.ts";

const snapshotAt = (index: number): Snapshot => ({
  index,
  term: 1,
  confState: EMPTY_CONF_STATE,
  data: NO_BYTES,
});

const order = (commit: number, extra: Partial<DiskWrite> = {}): DiskWrite => ({
  snapshot: undefined,
  entries: [],
  hardState: { term: 1, vote: 0n, commit },
  mustSync: true,
  responses: [],
  ...extra,
});

/** A disk operation that has started, and waits for the test to finish it. */
interface Step {
  readonly name: string;
  readonly finish: () => void;
  readonly fail: (error: Error) => void;
}

class Fixture {
  readonly steps: Step[] = [];
  readonly log: string[] = [];
  readonly disk: WriteQueue;
  readonly received = openV3();

  constructor() {
    const wal = {
      append: ([write]: readonly Pick<DiskWrite, "hardState">[], mustSync: boolean) =>
        this.#step(`append ${write?.hardState?.commit}${mustSync ? " sync" : ""}`),
      mark: ({ index }: { readonly index: number }) => this.#step(`mark ${index}`),
      release: (index: number) => void this.log.push(`release ${index}`),
      purge: () => Promise.resolve(),
      close: () => Promise.resolve(void this.log.push("close")),
    };
    const folder = {
      save: ({ index }: Snapshot) => this.#step(`save ${index}`),
      markRecorded: (index: number) => void this.log.push(`recorded ${index}`),
      purge: () => Promise.resolve(),
    };
    const installDatabase = async (index: number): Promise<V3Machine> => {
      await this.#step(`installDatabase ${index}`);
      return this.received;
    };
    this.disk = new WriteQueue(wal, folder, installDatabase, {
      onWritten: ({ hardState }, v3) => {
        this.log.push(`written ${hardState?.commit}${v3 === this.received ? " with its database" : ""}`);
      },
      onSaved: ({ index }) => void this.log.push(`saved ${index}`),
      onFailed: (error) => void this.log.push(`failed ${String(error)}`),
    });
  }

  get names(): string[] {
    return this.steps.map(({ name }) => name);
  }

  /** Finishes the oldest step, and lets the work that was waiting for it run. */
  async finish(error?: Error): Promise<void> {
    const step = this.steps.shift();
    if (step === undefined) throw new Error("nothing is under way");
    if (error === undefined) step.finish();
    else step.fail(error);
    await new Promise(setImmediate);
  }

  async #step(name: string): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.steps.push({ name, finish: resolve, fail: reject });
    await promise;
    this.log.push(name);
  }
}

describe("queued writes", () => {
  test("are appended to the WAL in order, and reported only if they must be synced", async () => {
    const fixture = new Fixture();
    fixture.disk.write(order(1));
    fixture.disk.write(order(2, { mustSync: false }));
    fixture.disk.write(order(3));
    expect(fixture.names).toEqual(["append 1 sync", "append 2", "append 3 sync"]);
    for (const _ of [1, 2, 3]) await fixture.finish();
    expect(fixture.log).toEqual(["append 1 sync", "written 1", "append 2", "append 3 sync", "written 3"]);
  });

  test("a received snapshot stores file, WAL mark, hard state and database before any later write", async () => {
    const fixture = new Fixture();
    fixture.disk.write(order(1));
    fixture.disk.write(order(9, { snapshot: snapshotAt(9) }));
    fixture.disk.write(order(10));
    fixture.disk.write(order(20, { snapshot: snapshotAt(20) }));
    fixture.disk.write(order(21));
    while (fixture.steps.length > 0) await fixture.finish();
    expect(fixture.log).toEqual([
      "append 1 sync",
      "written 1",
      "save 9",
      "mark 9",
      "append 9 sync",
      "release 9",
      "installDatabase 9",
      "recorded 9",
      "written 9 with its database",
      "append 10 sync",
      "written 10",
      "save 20",
      "mark 20",
      "append 20 sync",
      "release 20",
      "installDatabase 20",
      "recorded 20",
      "written 20 with its database",
      "append 21 sync",
      "written 21",
    ]);
  });
});

describe("a local snapshot", () => {
  test("waits for a durable database, saves its file before its WAL mark, and blocks no write", async () => {
    const fixture = new Fixture();
    const durable = Promise.withResolvers<void>();
    fixture.disk.saveSnapshot(snapshotAt(5), durable.promise);
    fixture.disk.write(order(6));
    await fixture.finish();
    expect(fixture.steps).toEqual([]);
    durable.resolve();
    await new Promise(setImmediate);
    expect(fixture.names).toEqual(["save 5"]);
    while (fixture.steps.length > 0) await fixture.finish();
    expect(fixture.log.filter((line) => !line.includes("6"))).toEqual([
      "save 5",
      "mark 5",
      "recorded 5",
      "saved 5",
    ]);
  });

  test("gets no WAL mark after that of a received snapshot, and releases nothing before that one is stored", async () => {
    const fixture = new Fixture();
    const durable = Promise.withResolvers<void>();
    fixture.disk.saveSnapshot(snapshotAt(5), durable.promise);
    fixture.disk.write(order(9, { snapshot: snapshotAt(9) }));
    await fixture.finish();
    durable.resolve();
    await new Promise(setImmediate);
    while (fixture.steps.length > 0) await fixture.finish();
    expect(fixture.log).toEqual([
      "save 9",
      "mark 9",
      "save 5",
      "append 9 sync",
      "release 9",
      "installDatabase 9",
      "recorded 9",
      "written 9 with its database",
      "saved 5",
    ]);
  });

  test("is not saved if the database cannot be made durable", async () => {
    const fixture = new Fixture();
    fixture.disk.saveSnapshot(snapshotAt(5), Promise.reject(new Error("disk full")));
    await new Promise(setImmediate);
    expect(fixture.log).toEqual(["failed Error: disk full"]);
    expect(fixture.steps).toEqual([]);
  });
});

describe("a disk failure", () => {
  test("is reported once, and nothing is reported after it", async () => {
    const fixture = new Fixture();
    fixture.disk.write(order(1));
    fixture.disk.write(order(2));
    fixture.disk.saveSnapshot(snapshotAt(1), Promise.resolve());
    await new Promise(setImmediate);
    await fixture.finish(new Error("disk full"));
    await fixture.finish();
    while (fixture.steps.length > 0) await fixture.finish();
    expect(fixture.log).toEqual([
      "failed Error: disk full",
      "append 2 sync",
      "save 1",
      "mark 1",
      "recorded 1",
    ]);
  });

  test("while storing a received snapshot prevents the writes queued after it", async () => {
    const fixture = new Fixture();
    fixture.disk.write(order(9, { snapshot: snapshotAt(9) }));
    fixture.disk.write(order(10));
    await fixture.finish(new Error("disk full"));
    expect(fixture.log).toEqual(["failed Error: disk full"]);
    expect(fixture.steps).toEqual([]);
  });
});

test("closing the write queue waits for writes in flight", async () => {
  const fixture = new Fixture();
  fixture.disk.write(order(1));
  const closing = fixture.disk.close();
  await fixture.finish();
  await closing;
  expect(fixture.log).toEqual(["append 1 sync", "written 1", "close"]);
});
