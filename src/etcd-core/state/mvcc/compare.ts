/**
 * Evaluates transaction conditions against the current state. Pure.
 * Source: etcd `server/etcdserver/apply.go` (applyCompare, compareKV).
 */

import { create } from "@bufbuild/protobuf";
import { type KeyValue, KeyValueSchema } from "#etcd-api/proto/gen/kv_pb.ts";
import { type Compare, Compare_CompareResult, Compare_CompareTarget } from "#etcd-api/proto/gen/rpc_pb.ts";
import { decodeKeyRange } from "#etcd-api/proto/key-range.ts";
import { EMPTY_BYTES } from "#lib/bytes/bytes.ts";
import type { StepMeter, Steps } from "#lib/limits/steps.ts";
import type { KeyHistory, RevisionView } from "./key-history.ts";
import type { KeyStore } from "./key-store.ts";
import { readFields } from "./range.ts";

/** Whether every key in the range meets the condition. An empty range is treated like a missing key. */
export function* evaluateCompare(
  store: KeyStore,
  compare: Compare,
  view: RevisionView,
  meter: StepMeter,
): Steps<boolean> {
  const range = decodeKeyRange(compare.key, compare.rangeEnd);
  let holds: boolean | undefined;
  const visit = (history: KeyHistory, at: number): boolean => {
    holds = meetsCondition(compare, readFields(store, history, at, readsValues(compare), meter));
    return holds;
  };
  if (range.isSingle) {
    const history = store.index.get(range.start);
    const at = history?.findLivePosition(view.revision) ?? -1;
    if (history !== undefined && at !== -1) visit(history, at);
    if (meter.shouldYield()) yield;
  } else yield* store.walk(range, view, meter, visit);
  // Every comparison with a missing value is false, even `!=`.
  return (
    holds ??
    (compare.target !== Compare_CompareTarget.VALUE && meetsCondition(compare, create(KeyValueSchema)))
  );
}

/** Whether the condition has to read the backend, because the index does not hold its target field. */
export const readsValues = ({ target }: Compare): boolean =>
  target === Compare_CompareTarget.VALUE || target === Compare_CompareTarget.LEASE;

function meetsCondition(compare: Compare, kv: KeyValue): boolean {
  const order = compareTarget(compare, kv);
  switch (compare.result) {
    case Compare_CompareResult.EQUAL:
      return order === 0;
    case Compare_CompareResult.GREATER:
      return order > 0;
    case Compare_CompareResult.LESS:
      return order < 0;
    case Compare_CompareResult.NOT_EQUAL:
      return order !== 0;
    default:
      return true;
  }
}

/**
 * Compares a key's target field with the operand. A missing operand counts as 0 or empty, and an unknown target
 * compares as equal.
 */
function compareTarget({ target, targetUnion: operand }: Compare, kv: KeyValue): number {
  switch (target) {
    case Compare_CompareTarget.VERSION:
      return Number(kv.version - (operand.case === "version" ? operand.value : 0n));
    case Compare_CompareTarget.CREATE:
      return Number(kv.createRevision - (operand.case === "createRevision" ? operand.value : 0n));
    case Compare_CompareTarget.MOD:
      return Number(kv.modRevision - (operand.case === "modRevision" ? operand.value : 0n));
    case Compare_CompareTarget.VALUE:
      return Buffer.compare(kv.value, operand.case === "value" ? operand.value : EMPTY_BYTES);
    case Compare_CompareTarget.LEASE:
      return Number(kv.lease - (operand.case === "lease" ? operand.value : 0n));
    default:
      return 0;
  }
}
