/**
 * Lists v3 keys one level at a time, with `/` as the separator. A folder of any size costs two range requests: the
 * first finds the folder, and the second counts its keys in the index. The listing then continues after the folder's
 * last key.
 */
import { decodeLatin1, encodeLatin1 } from "#lib/bytes/latin1.ts";
import type { KeyValue } from "#wire/proto/gen/kv.ts";
import type { RangeRequest, RangeResponse } from "#wire/proto/gen/rpc.ts";
import { getPrefixEnd } from "#wire/proto/prefix-end.ts";
import { toDecodedKeyValue } from "../v3/concurrency/lock-queue.ts";

/** `key` is a latin1 string. A folder's key ends with its slash. */
export type ListEntry =
  | { readonly key: string; readonly isFolder: true; readonly count: number }
  | { readonly key: string; readonly isFolder: false; readonly found: KeyValue };

export interface V3FolderListing {
  readonly entries: readonly ListEntry[];
  /** The start of the next page, if there is one. */
  readonly next: string | undefined;
}

/** The `range_end` of a range without an upper bound. */
const NO_END = "\0";

/** A page ends early once it has read this many bytes. Even a request for keys alone reads their values from disk. */
const READ_BYTES_MAX = 16_000_000;

type ReadRange = (request: Partial<RangeRequest>) => Promise<RangeResponse>;

/**
 * Lists up to `limit` keys and folders directly below a prefix.
 * @param prefix A latin1 string, or "" for all keys.
 * @param from The previous page's `next`, or "".
 */
export async function listV3Folder(
  range: ReadRange,
  prefix: string,
  from: string,
  limit: number,
): Promise<V3FolderListing> {
  const entries: ListEntry[] = [];
  const rangeEnd = getPrefixEnd(encodeLatin1(prefix));
  const end = decodeLatin1(rangeEnd);
  // Most keys start with a slash, which should not appear as a folder of its own.
  const isAtBoundary = prefix === "" || prefix.endsWith("/");
  let at = from === "" ? prefix : from;
  let bytes = 0;
  for (;;) {
    if (end !== NO_END && at >= end) return { entries, next: undefined };
    const { kvs } = await range({ key: encodeLatin1(at === "" ? "\0" : at), rangeEnd, limit: 1 });
    if (kvs[0] === undefined) return { entries, next: undefined };
    if (entries.length === limit || bytes > READ_BYTES_MAX) return { entries, next: at };
    const found = toDecodedKeyValue(kvs[0]);
    bytes += found.key.length + found.value.length;
    const key = decodeLatin1(found.key);
    const slash = key.indexOf("/", prefix.length + (isAtBoundary && key[prefix.length] === "/" ? 1 : 0));
    if (slash === -1) {
      entries.push({ key, isFolder: false, found });
      at = `${key}\0`;
    } else {
      const folder = key.slice(0, slash + 1);
      entries.push({ key: folder, isFolder: true, count: await countKeys(range, folder) });
      at = decodeLatin1(getPrefixEnd(encodeLatin1(folder)));
    }
  }
}

/** Counts the keys with a prefix. @param prefix A latin1 string, or "" for all keys. */
export async function countKeys(range: ReadRange, prefix: string): Promise<number> {
  const key = encodeLatin1(prefix === "" ? "\0" : prefix);
  return (await range({ key, rangeEnd: getPrefixEnd(encodeLatin1(prefix)), countOnly: true })).count;
}
