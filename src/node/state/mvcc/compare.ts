/**
 * The conditions of transactions, on what is there now. Pure.
 * Source: etcd `server/etcdserver/apply.go` (applyCompare, compareKV).
 */
import { KEY_VALUE, type KeyValue } from "../../../wire/proto/gen/kv.ts";
import { type Compare, CompareResult, CompareTarget } from "../../../wire/proto/gen/rpc.ts";
import { keyRangeOf } from "../../../wire/proto/key-range.ts";
import { EMPTY_BYTES } from "../../../wire/proto/wire.ts";
import type { KeyHistory } from "./key-history.ts";
import type { KeyStore } from "./key-store.ts";
import { compareBytes } from "./key-value.ts";

/** Of a range, all keys have to meet it; one without keys is like a key that is not there. */
export function holds(store: KeyStore, compare: Compare): boolean {
  const found = store.live(keyRangeOf(compare.key, compare.rangeEnd));
  if (found.length === 0) return holdsWithout(compare);
  return found.every((history) => holdsFor(compare, known(store, history, compare.target)));
}

/** Where there is no such key. */
export function holdsWithout(compare: Compare): boolean {
  // No value is less, more or other than one that is not there.
  return compare.target !== CompareTarget.value && holdsFor(compare, KEY_VALUE);
}

/** As much as the condition asks for: most of it is in the index. */
function known(store: KeyStore, history: KeyHistory, target: number): KeyValue {
  if (target === CompareTarget.value || target === CompareTarget.lease) return store.current(history);
  return {
    ...KEY_VALUE,
    createRevision: history.created,
    modRevision: history.main,
    version: history.version,
  };
}

export function holdsFor(compare: Compare, kv: KeyValue): boolean {
  const order = orderOf(compare, kv);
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

/** What is not given, or given for another target, is 0 or no bytes. An unknown target is equal. */
function orderOf(compare: Compare, kv: KeyValue): number {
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
