/** Builds a key range from a command's arguments. Source: etcd `client/v3/op.go`. Pure. */

import { rawOfText } from "#lib/bytes/raw-text.ts";
import { prefixEnd } from "#wire/proto/prefix-end.ts";
import { refuse } from "./exit.ts";

export interface RequestedKeyRange {
  readonly key: Uint8Array;
  /** Empty for one key, a zero byte for all that follow. */
  readonly rangeEnd: Uint8Array;
}

const ZERO = Uint8Array.of(0);
const NONE = new Uint8Array();

/** @throws Failure */
export function parseKeyRange(
  args: readonly string[],
  { prefix, fromKey }: { readonly prefix: boolean; readonly fromKey: boolean },
): RequestedKeyRange {
  const [first = "", end] = args;
  if (prefix && fromKey) refuse("`--prefix` and `--from-key` cannot be set at the same time, choose one");
  if (end !== undefined && (prefix || fromKey))
    refuse("too many arguments, only accept one argument when `--prefix` or `--from-key` is set");
  const key = rawOfText(first);
  if (!prefix && !fromKey) return { key, rangeEnd: end === undefined ? NONE : rawOfText(end) };
  if (key.length === 0) return { key: ZERO, rangeEnd: ZERO };
  return { key, rangeEnd: fromKey ? ZERO : prefixEnd(key) };
}
