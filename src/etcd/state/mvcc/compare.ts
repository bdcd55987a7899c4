/**
 * Evaluates transaction conditions against the current state. Pure.
 * Source: etcd `server/etcdserver/apply.go` (applyCompare, compareKV).
 */

import { compareBytes } from "#lib/bytes/bytes.ts";
import type { StepMeter, Steps } from "#lib/limits/steps.ts";
import { KEY_VALUE, type KeyValue } from "#wire/proto/gen/kv.ts";
import { type Compare, CompareResult, CompareTarget } from "#wire/proto/gen/rpc.ts";
import { decodeKeyRange } from "#wire/proto/key-range.ts";
import { EMPTY_BYTES } from "#wire/proto/wire.ts";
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
  return holds ?? (compare.target !== CompareTarget.value && meetsCondition(compare, KEY_VALUE));
}

/** Whether the condition has to read the backend, because the index does not hold its target field. */
export const readsValues = ({ target }: Compare): boolean =>
  target === CompareTarget.value || target === CompareTarget.lease;

function meetsCondition(compare: Compare, kv: KeyValue): boolean {
  const order = compareTarget(compare, kv);
  switch (compare.result) {
    case CompareResult.equal:
      return order === 0;
    case CompareResult.greater:
      return order > 0;
    case CompareResult.less:
      return order < 0;
    case CompareResult.notEqual:
      return order !== 0;
    default:
      return true;
  }
}

/**
 * Compares a key's target field with the operand. A missing operand counts as 0 or empty, and an unknown target
 * compares as equal.
 */
function compareTarget(compare: Compare, kv: KeyValue): number {
  switch (compare.target) {
    case CompareTarget.version:
      return kv.version - (compare.version ?? 0);
    case CompareTarget.create:
      return kv.createRevision - (compare.createRevision ?? 0);
    case CompareTarget.mod:
      return kv.modRevision - (compare.modRevision ?? 0);
    case CompareTarget.value:
      return compareBytes(kv.value, compare.value ?? EMPTY_BYTES);
    case CompareTarget.lease: {
      const lease = compare.lease ?? 0n;
      if (kv.lease === lease) return 0;
      return kv.lease < lease ? -1 : 1;
    }
    default:
      return 0;
  }
}
