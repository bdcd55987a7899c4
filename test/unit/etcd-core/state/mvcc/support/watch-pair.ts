/** A keyspace with watches, and a model of its history that predicts the events of each watch. */

import assert from "node:assert/strict";
import { create } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { KeyValueSchema } from "#etcd-api/proto/gen/kv_pb.ts";
import type { DeleteRangeRequest, PutRequest, TxnRequest } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RpcError } from "#etcd-api/proto/rpc-error.ts";
import { KeySpace } from "#etcd-core/state/mvcc/key-space.ts";
import { checkTxn } from "#etcd-core/state/mvcc/txn-check.ts";
import type { WatchOptions } from "#etcd-core/state/mvcc/watch-group.ts";
import { type Watch, WatchHub } from "#etcd-core/state/mvcc/watch-hub.ts";
import { encodeLatin1 } from "#lib/bytes/latin1.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { MemoryBackend } from "#test/support/memory-backend.ts";
import * as arbitrary from "./arbitrary.ts";
import { PlainLeases } from "./leases.ts";
import { Model } from "./model.ts";
import { formatEventLine, Watcher } from "./watcher.ts";

const RECEIVERS = 2;

export type WatchStep =
  | { readonly type: "put"; readonly request: PutRequest }
  | { readonly type: "deleteRange"; readonly request: DeleteRangeRequest }
  | { readonly type: "txn"; readonly request: TxnRequest }
  | { readonly type: "compact"; readonly revision: number }
  | { readonly type: "install"; readonly requests: readonly PutRequest[] }
  | { readonly type: "watch"; readonly options: WatchOptions; readonly receiver: number }
  | { readonly type: "cancel"; readonly at: number }
  | { readonly type: "block" | "resume"; readonly receiver: number }
  | { readonly type: "flush" | "catchUp" | "compactSlice" };

const receiverNumber = fc.integer({ min: 0, max: RECEIVERS - 1 });
const watchOptions: fc.Arbitrary<WatchOptions> = fc
  .record({
    key: arbitrary.key,
    rangeEnd: arbitrary.rangeEnd,
    startRevision: fc.oneof(fc.constant(0), fc.integer({ min: 1, max: 30 })),
    noPut: fc.boolean(),
    noDelete: fc.boolean(),
    prevKv: fc.boolean(),
  })
  .filter(({ key, rangeEnd }) => rangeEnd === "" || rangeEnd === "\0" || rangeEnd > key);

export const watchSteps: fc.Arbitrary<WatchStep> = fc.oneof(
  { weight: 10, arbitrary: arbitrary.put.map((request) => ({ type: "put", request }) as const) },
  {
    weight: 4,
    arbitrary: arbitrary.deleteRange.map((request) => ({ type: "deleteRange", request }) as const),
  },
  { weight: 3, arbitrary: arbitrary.txn.map((request) => ({ type: "txn", request }) as const) },
  {
    weight: 1,
    arbitrary: fc.integer({ min: 0, max: 25 }).map((revision) => ({ type: "compact", revision }) as const),
  },
  {
    weight: 1,
    arbitrary: fc
      .array(arbitrary.put, { maxLength: 3 })
      .map((requests) => ({ type: "install", requests }) as const),
  },
  {
    weight: 5,
    arbitrary: fc
      .record({ options: watchOptions, receiver: receiverNumber })
      .map((watch) => ({ type: "watch", ...watch }) as const),
  },
  { weight: 1, arbitrary: fc.nat({ max: 10 }).map((at) => ({ type: "cancel", at }) as const) },
  {
    weight: 4,
    arbitrary: fc.record({
      type: fc.constantFrom("block" as const, "resume" as const),
      receiver: receiverNumber,
    }),
  },
  {
    weight: 8,
    arbitrary: fc
      .constantFrom("flush", "flush", "catchUp", "catchUp", "compactSlice")
      .map((type) => ({ type }) as const),
  },
);

interface TrackedWatch {
  readonly watch: Watch;
  readonly options: WatchOptions;
  /** The revision of the first event that the watch may see. */
  readonly from: number;
  readonly receiver: Watcher;
  isCancelled: boolean;
}

export class WatchPair {
  readonly backend = new MemoryBackend();
  readonly ids: ReadonlySet<bigint> = new Set(arbitrary.LEASES);
  readonly model = new Model(this.ids);
  keySpace = this.#openKeySpace();
  readonly hub = new WatchHub(this.keySpace);
  readonly receivers: readonly Watcher[] = Array.from({ length: RECEIVERS }, () => new Watcher());
  readonly watches: TrackedWatch[] = [];

  do(step: WatchStep): void {
    const { keySpace, model, hub } = this;
    switch (step.type) {
      case "put":
        this.#applyToBoth(
          () => keySpace.put(step.request),
          () => model.put(step.request),
        );
        break;
      case "deleteRange":
        this.#applyToBoth(
          () => keySpace.deleteRange(step.request),
          () => model.deleteRange(step.request),
        );
        break;
      case "txn":
        this.#applyToBoth(
          () => {
            checkTxn(step.request, 128);
            keySpace.txn(step.request, false);
          },
          () => model.txn(step.request, false),
        );
        break;
      case "compact":
        this.#applyToBoth(
          () => keySpace.compact(step.revision),
          () => model.compact(step.revision),
        );
        break;
      case "install":
        this.#install(step.requests);
        break;
      case "watch":
        this.#watch(step.options, step.receiver);
        break;
      case "cancel":
        this.#cancel(step.at);
        break;
      case "block":
        this.#receiver(step.receiver).isReady = false;
        break;
      case "resume":
        this.#resume(this.#receiver(step.receiver));
        break;
      case "flush":
        hub.flush();
        break;
      case "catchUp":
        runToEnd(hub.catchUp());
        break;
      case "compactSlice":
        keySpace.compactSlice();
        break;
    }
    for (const tracked of this.watches) this.#check(tracked);
    const open = this.watches.filter(
      ({ watch, receiver, isCancelled }) => !isCancelled && !receiver.compactedAt.has(watch),
    );
    assert.deepEqual(hub.watchCount, open.length);
  }

  finish(): void {
    for (const receiver of this.receivers) this.#resume(receiver);
    this.hub.flush();
    while (runToEnd(this.hub.catchUp()));
    assert.deepEqual(this.hub.unsyncedCount, 0);
    for (const tracked of this.watches) {
      this.#check(tracked);
      const { watch, receiver, isCancelled } = tracked;
      if (!isCancelled && !receiver.compactedAt.has(watch)) assert.deepEqual(watch.isSynced, true);
    }
  }

  /** The delivered revisions must be a prefix of the expected ones, and all of them if the watch is synced. */
  #check(tracked: TrackedWatch): void {
    const { watch, receiver, from } = tracked;
    const revisions = [...new Set(this.model.history.map(({ main }) => main))].filter((main) => main >= from);
    const batches = receiver.received.filter((batch) => batch.watch === watch);
    const lines = batches.flatMap((batch) => batch.lines);
    let expected = 0;
    const ends = new Set([0]);
    for (const main of revisions) {
      for (const { line, withoutPrevious } of this.#linesAt(tracked, main)) {
        const actualLine = lines[expected];
        if (actualLine !== undefined && (actualLine !== withoutPrevious || main > this.model.compactRevision))
          assert.deepEqual(actualLine, line);
        expected += 1;
      }
      ends.add(expected);
    }
    // No batch ends within a revision.
    let end = 0;
    for (const batch of batches) {
      assert.ok(batch.lines.length > 0);
      end += batch.lines.length;
      assert.ok(ends.has(end), `a batch ends within a revision, at event ${end}`);
    }
    if (watch.isSynced) assert.deepEqual(lines.length, expected);
    const compactedAt = receiver.compactedAt.get(watch);
    if (compactedAt !== undefined) assert.ok(watch.next < compactedAt);
  }

  /** A compacted previous value is omitted. */
  #linesAt(
    { options }: TrackedWatch,
    main: number,
  ): readonly { readonly line: string; readonly withoutPrevious: string }[] {
    const { model } = this;
    const end = options.rangeEnd;
    return model.history
      .filter((change) => change.main === main)
      .filter(({ key }) =>
        end === "" ? key === options.key : key >= options.key && (end === "\0" || key < end),
      )
      .filter(({ kv }) => (kv === undefined ? !options.noDelete : !options.noPut))
      .map(({ key, kv }) => {
        const isCreate = kv?.createRevision === BigInt(main);
        const before = options.prevKv && !isCreate ? model.newest(key, main - 1)?.kv : undefined;
        const type = kv === undefined ? "delete" : "put";
        const now = kv ?? create(KeyValueSchema, { key: encodeLatin1(key), modRevision: BigInt(main) });
        return {
          line: formatEventLine(type, now, before),
          withoutPrevious: formatEventLine(type, now, undefined),
        };
      });
  }

  /** Installs a snapshot from a member that has also applied these requests. */
  #install(requests: readonly PutRequest[]): void {
    this.keySpace = this.#openKeySpace();
    for (const request of requests)
      this.#applyToBoth(
        () => this.keySpace.put(request),
        () => this.model.put(request),
      );
    this.hub.moveTo(this.keySpace);
  }

  #watch(options: WatchOptions, at: number): void {
    const { revision } = this.keySpace;
    const receiver = this.#receiver(at);
    const watch = this.hub.watch(options, receiver);
    const from = options.startRevision === 0 ? revision + 1 : options.startRevision;
    this.watches.push({ watch, options, from, receiver, isCancelled: false });
  }

  #cancel(at: number): void {
    const tracked = this.watches[at];
    if (tracked === undefined || tracked.isCancelled) return;
    this.hub.cancel(tracked.watch);
    tracked.isCancelled = true;
    const before = tracked.receiver.getLines(tracked.watch).length;
    this.hub.flush();
    runToEnd(this.hub.catchUp());
    assert.deepEqual(tracked.receiver.getLines(tracked.watch).length, before);
  }

  #resume(receiver: Watcher): void {
    receiver.isReady = true;
    this.hub.resume(receiver);
  }

  #receiver(at: number): Watcher {
    const found = this.receivers[at];
    if (found === undefined) throw new Error(`there is no receiver ${at}`);
    return found;
  }

  #openKeySpace(): KeySpace {
    return runToEnd(KeySpace.openInSteps(this.backend, new PlainLeases(this.ids)));
  }

  /** Applies a request to the keyspace and then to the model, unless the keyspace rejects it. */
  #applyToBoth(ours: () => unknown, theirs: () => unknown): void {
    try {
      ours();
    } catch (error) {
      if (error instanceof RpcError) return;
      throw error;
    }
    theirs();
  }
}
