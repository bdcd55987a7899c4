/** Responses that are read and encoded in steps, after their entry has been applied. */

import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  RangeRequest_SortTarget,
  TxnResponseSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { joinPieces } from "#etcd-api/proto/pieces.ts";
import type { KeySpace } from "#etcd-core/state/mvcc/key-space.ts";
import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import { runToEnd, STEP_BYTES } from "#lib/limits/steps.ts";
import { encodeDeletionInSteps, encodeRangeInSteps, encodeTxnInSteps } from "#node/api/v3/kv-responses.ts";
import * as arbitrary from "#test/unit/etcd-core/state/mvcc/support/arbitrary.ts";
import { KeySpacePair } from "#test/unit/etcd-core/state/mvcc/support/key-space-pair.ts";
import {
  buildCompare,
  buildDelete,
  buildPut,
  buildRange,
  buildTxn,
  putOp,
  rangeOp,
} from "#test/unit/etcd-core/state/mvcc/support/requests.ts";

test("a transaction's ranges see the writes before them and none after, however late they are read", async () => {
  const puts = fc.array(arbitrary.put, { maxLength: 12, size: "max" });
  await fc.assert(
    fc.property(puts, arbitrary.txn, (before, txn) => {
      const pair = new KeySpacePair();
      for (const request of [...before, buildPut("\0long", "x".repeat(STEP_BYTES))])
        pair.do({ type: "put", request });
      // Reading the long value uses up the entry's step.
      const first = rangeOp("\0long", "", { keysOnly: true });
      const request = { ...txn, success: [first, ...txn.success], failure: [first, ...txn.failure] };
      let expected: ReturnType<typeof pair.model.txn>;
      try {
        expected = pair.model.txn(request, true);
      } catch {
        return;
      }
      const outcome = pair.keySpace.txn(request, true);
      if ("error" in expected || "error" in outcome) return;
      pair.keySpace.deleteRange(buildDelete("\0", "\0"));
      const bytes = runToEnd(joinPieces(runToEnd(encodeTxnInSteps(outcome.response))));
      expect(decodeLatin1(bytes) === decodeLatin1(encodeMessage(TxnResponseSchema, expected.response))).toBe(
        true,
      );
    }),
    { numRuns: 150 },
  );
});

const COUNT = 2000;
const VALUE_BYTES = 1000;
const ALL = ["k", "l"] as const;
const EVERY_VALUE = buildCompare(
  "k",
  { target: Compare_CompareTarget.VALUE, result: Compare_CompareResult.NOT_EQUAL },
  "l",
);

function txnSteps(space: KeySpace) {
  const outcome = space.txn(buildTxn([rangeOp(...ALL), putOp("z")]), true);
  if ("error" in outcome) throw outcome.error;
  return encodeTxnInSteps(outcome.response);
}

test.each([
  ["a range", (space: KeySpace) => encodeRangeInSteps(space.openRange(buildRange(...ALL)))],
  [
    "a sort by value",
    (space: KeySpace) =>
      encodeRangeInSteps(space.openRange(buildRange(...ALL, { sortTarget: RangeRequest_SortTarget.VALUE }))),
  ],
  [
    "a deletion",
    (space: KeySpace) => encodeDeletionInSteps(space.deleteRange(buildDelete(...ALL, { prevKv: true }))),
  ],
  ["a transaction that writes", txnSteps],
  ["the condition of a read", (space: KeySpace) => space.readTxn(buildTxn([], [EVERY_VALUE]))],
])("no step of %s reads more values than fit into one", (_title, begin) => {
  const { keySpace, backend } = new KeySpacePair();
  for (let at = 0; at < COUNT; at += 1) keySpace.put(buildPut(`k${at}`, "x".repeat(VALUE_BYTES)));
  const { mock } = vi.spyOn(backend, "getRevision");
  const steps = begin(keySpace);
  const totals = [0, mock.calls.length];
  while (steps.next().done !== true) totals.push(mock.calls.length);
  totals.push(mock.calls.length);
  expect(totals.at(-1)).toBeGreaterThanOrEqual(COUNT);
  const most = Math.max(...totals.map((total, at) => total - (totals[at - 1] ?? 0)));
  expect(most * VALUE_BYTES).toBeLessThan(STEP_BYTES);
});
