/** Builds a key range from a command's arguments. Source: etcd `client/v3/op.go`. Pure. */

import { getPrefixEnd } from "#etcd-api/proto/key-range.ts";
import { encodeRawText } from "#lib/bytes/raw-text.ts";
import { boolean, type FlagValues } from "#lib/flags/flags.ts";
import { rejectArguments } from "./exit.ts";

export interface RequestedKeyRange {
  readonly key: Uint8Array;
  /** Empty for a single key, or a zero byte for all keys from `key` on. */
  readonly rangeEnd: Uint8Array;
}

export const RANGE_FLAGS = {
  prefix: boolean("match all keys with this prefix"),
  "from-key": boolean("match this key and all later keys, in byte order"),
};

const ZERO = Uint8Array.of(0);
const NONE = new Uint8Array();

/** Builds the range from `KEY [RANGE_END]`, `--prefix` and `--from-key`. @throws CtlError */
export function parseKeyRange(
  args: readonly string[],
  { prefix, fromKey }: FlagValues<typeof RANGE_FLAGS>,
): RequestedKeyRange {
  const [first = "", end] = args;
  if (prefix && fromKey)
    rejectArguments("`--prefix` and `--from-key` cannot be set at the same time, choose one");
  if (end !== undefined && (prefix || fromKey))
    rejectArguments("too many arguments, only accept one argument when `--prefix` or `--from-key` is set");
  const key = encodeRawText(first);
  if (!prefix && !fromKey) return { key, rangeEnd: end === undefined ? NONE : encodeRawText(end) };
  if (key.length === 0) return { key: ZERO, rangeEnd: ZERO };
  return { key, rangeEnd: fromKey ? ZERO : getPrefixEnd(key) };
}

/** Like `parseKeyRange`, except that an empty key alone means the key `\0`. @throws Failure */
export function parsePermissionRange(
  [first = "", end]: readonly string[],
  { prefix, fromKey }: FlagValues<typeof RANGE_FLAGS>,
): RequestedKeyRange {
  if (prefix && fromKey) rejectArguments("--from-key and --prefix flags are mutually exclusive");
  if (first === "") return { key: ZERO, rangeEnd: prefix || fromKey ? ZERO : NONE };
  const key = encodeRawText(first);
  if (end !== undefined && prefix) rejectArguments("unexpected endkey argument with --prefix flag");
  if (end !== undefined && fromKey) rejectArguments("unexpected endkey argument with --from-key flag");
  if (end !== undefined) return { key, rangeEnd: encodeRawText(end) };
  return { key, rangeEnd: prefix ? getPrefixEnd(key) : fromKey ? ZERO : NONE };
}
