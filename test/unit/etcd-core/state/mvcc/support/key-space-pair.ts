/** Applies the same operations to a keyspace and to its model. */

import assert from "node:assert/strict";
import { create } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { KeyValueSchema } from "#etcd-api/proto/gen/kv_pb.ts";
import {
  DeleteRangeResultSchema,
  PutResultSchema,
  RangeResultSchema,
} from "#etcd-api/proto/gen/results_pb.ts";
import {
  type CompactionResponse,
  CompactionResponseSchema,
  type DeleteRangeRequest,
  DeleteRangeResponseSchema,
  type PutRequest,
  PutResponseSchema,
  type RangeRequest,
  RangeResponseSchema,
  type TxnRequest,
  TxnResponseSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { joinPieces } from "#etcd-api/proto/pieces.ts";
import { RpcError } from "#etcd-api/proto/rpc-error.ts";
import { KeySpace } from "#etcd-core/state/mvcc/key-space.ts";
import { checkTxn } from "#etcd-core/state/mvcc/txn-check.ts";
import { decodeLatin1, encodeLatin1 } from "#lib/bytes/latin1.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { encodeTxnInSteps } from "#node/api/v3/kv-responses.ts";
import { MemoryBackend } from "#test/support/memory-backend.ts";
import * as arbitrary from "./arbitrary.ts";
import { PlainLeases } from "./leases.ts";
import { Model } from "./model.ts";

export type Step =
  | { readonly type: "put"; readonly request: PutRequest }
  | { readonly type: "deleteRange"; readonly request: DeleteRangeRequest }
  | { readonly type: "deleteKeys"; readonly keys: readonly string[] }
  | { readonly type: "txn"; readonly request: TxnRequest; readonly isServing: boolean }
  | { readonly type: "readTxn"; readonly request: TxnRequest }
  | { readonly type: "range"; readonly request: RangeRequest }
  | { readonly type: "compact"; readonly revision: number }
  | { readonly type: "compactSlice" }
  | { readonly type: "restart" };

export const steps: fc.Arbitrary<Step> = fc.oneof(
  { weight: 8, arbitrary: arbitrary.put.map((request) => ({ type: "put", request }) as const) },
  {
    weight: 3,
    arbitrary: arbitrary.deleteRange.map((request) => ({ type: "deleteRange", request }) as const),
  },
  {
    weight: 1,
    arbitrary: fc
      .array(arbitrary.key, { maxLength: 3 })
      .map((keys) => ({ type: "deleteKeys", keys }) as const),
  },
  {
    weight: 6,
    arbitrary: fc
      .record({ request: arbitrary.txn, isServing: fc.boolean() })
      .map((txn) => ({ type: "txn", ...txn }) as const),
  },
  { weight: 1, arbitrary: arbitrary.readTxn.map((request) => ({ type: "readTxn", request }) as const) },
  { weight: 8, arbitrary: arbitrary.range.map((request) => ({ type: "range", request }) as const) },
  {
    weight: 1,
    arbitrary: fc.integer({ min: 0, max: 40 }).map((revision) => ({ type: "compact", revision }) as const),
  },
  { weight: 2, arbitrary: fc.constant({ type: "compactSlice" } as const) },
  { weight: 1, arbitrary: fc.constant({ type: "restart" } as const) },
);

/** Returns the bytes of a response as a string, or the error message if the request is rejected. */
function captureOutcome(run: () => Uint8Array): string {
  try {
    return decodeLatin1(run());
  } catch (error) {
    if (error instanceof RpcError) return error.message;
    throw error;
  }
}

function unwrap(outcome: ReturnType<Model["txn"]>): Uint8Array {
  if ("error" in outcome) throw outcome.error;
  return encodeMessage(TxnResponseSchema, outcome.response);
}

const storedLine = (main: number, sub: number, isTombstone: boolean, value: Uint8Array): string =>
  `${main}/${sub}${isTombstone ? "t" : ""} ${decodeLatin1(value)}`;

const encodeCompaction = (response: CompactionResponse): Uint8Array =>
  encodeMessage(CompactionResponseSchema, response);

export class KeySpacePair {
  readonly backend = new MemoryBackend();
  readonly ids: ReadonlySet<bigint> = new Set(arbitrary.LEASES.slice(0, -1));
  readonly model = new Model(this.ids);
  leases = new PlainLeases(this.ids);
  keySpace = runToEnd(KeySpace.openInSteps(this.backend, this.leases));

  do(step: Step): void {
    const { keySpace, model } = this;
    const same = (ours: () => Uint8Array, theirs: () => Uint8Array): void =>
      assert.deepEqual(captureOutcome(ours), captureOutcome(theirs));
    switch (step.type) {
      case "put":
        same(
          () => encodeMessage(PutResultSchema, keySpace.put(step.request)),
          () => encodeMessage(PutResponseSchema, model.put(step.request)),
        );
        break;
      case "deleteRange":
        same(
          () => encodeMessage(DeleteRangeResultSchema, keySpace.deleteRange(step.request)),
          () => encodeMessage(DeleteRangeResponseSchema, model.deleteRange(step.request)),
        );
        break;
      case "deleteKeys":
        keySpace.deleteKeys(step.keys);
        model.deleteKeys(step.keys);
        break;
      case "txn":
        this.#txn(step.request, step.isServing);
        break;
      case "readTxn":
        same(
          () => runToEnd(joinPieces(runToEnd(encodeTxnInSteps(runToEnd(keySpace.readTxn(step.request)))))),
          () => unwrap(model.txn(step.request, true)),
        );
        break;
      case "range":
        same(
          () => encodeMessage(RangeResultSchema, keySpace.range(step.request)),
          () => encodeMessage(RangeResponseSchema, model.range(step.request)),
        );
        break;
      case "compact":
        same(
          () => encodeCompaction(keySpace.compact(step.revision)),
          () => encodeCompaction(model.compact(step.revision)),
        );
        break;
      case "compactSlice":
        keySpace.compactSlice();
        break;
      case "restart":
        this.leases = new PlainLeases(this.ids);
        this.keySpace = runToEnd(KeySpace.openInSteps(this.backend, this.leases));
        break;
    }
    this.check();
  }

  check(): void {
    const { keySpace, model } = this;
    assert.deepEqual(keySpace.revision, model.revision);
    assert.deepEqual(keySpace.compactRevision, model.compactRevision);
    const there = model.all(model.revision);
    assert.deepEqual(keySpace.keyCount, there.length);
    const leased = there
      .filter(({ lease }) => lease !== 0n)
      .map(({ key, lease }) => [decodeLatin1(key), lease] as const);
    assert.deepEqual(this.leases.leaseByKey, new Map(leased));
  }

  /** Returns the exact stored bytes after the compaction has finished. */
  listStoredAfterCompaction(): readonly string[] {
    while (this.keySpace.compactSlice());
    assert.deepEqual(this.keySpace.finishedCompactRevision, this.model.compactRevision);
    return [...this.backend.revisions(0)].map(({ main, sub, isTombstone, value }) =>
      storedLine(main, sub, isTombstone, value),
    );
  }

  listModelledAfterCompaction(): readonly string[] {
    return this.model.kept(this.model.compactRevision).map(({ main, sub, key, kv }) => {
      const value = encodeMessage(KeyValueSchema, kv ?? create(KeyValueSchema, { key: encodeLatin1(key) }));
      return storedLine(main, sub, kv === undefined, value);
    });
  }

  #txn(request: TxnRequest, isServing: boolean): void {
    try {
      checkTxn(request, 128);
    } catch {
      // A transaction that fails validation never gets into the log.
      return;
    }
    const { keySpace, model } = this;
    // A member without a waiting client reads nothing for the response.
    const seen = <R extends object>(outcome: { response: R } | { error: unknown }): typeof outcome =>
      isServing || "error" in outcome ? outcome : { response: { ...outcome.response, responses: [] } };
    const ours = captureOutcome(() => {
      const outcome = seen(keySpace.txn(request, isServing));
      if ("error" in outcome) throw outcome.error;
      return runToEnd(joinPieces(runToEnd(encodeTxnInSteps(outcome.response))));
    });
    const theirs = captureOutcome(() => unwrap(seen(model.txn(request, isServing))));
    assert.deepEqual(ours, theirs);
  }
}
