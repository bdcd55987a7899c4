/**
 * Lists v3 keys one level at a time, with `/` as the separator. A folder costs one range request regardless of its
 * size, because the next request starts after the folder's last key.
 */
import { bytesOfLatin1, latin1Of } from "#lib/bytes/latin1.ts";
import type { RangeRequest, RangeResponse } from "#wire/proto/gen/rpc.ts";
import { prefixEnd } from "#wire/proto/prefix-end.ts";
import { decodedKeyValue } from "../v3/concurrency/lock-queue.ts";

export interface ListEntry {
  /** The key as a latin1 string. A folder's key ends with its slash. */
  readonly key: string;
  readonly isFolder: boolean;
}

export interface Listing {
  readonly entries: readonly ListEntry[];
  /** The start of the next page, if there is one. */
  readonly next: string | undefined;
}

/** The `range_end` of a range without an upper bound. */
const NO_END = "\0";

type ReadRange = (request: Partial<RangeRequest>) => Promise<RangeResponse>;

/** @param prefix A latin1 string, or "" for all keys. @param from The previous page's `next`, or "". */
export async function listLevel(
  range: ReadRange,
  prefix: string,
  from: string,
  limit: number,
): Promise<Listing> {
  const entries: ListEntry[] = [];
  const rangeEnd = prefixEnd(bytesOfLatin1(prefix));
  const end = latin1Of(rangeEnd);
  // Most keys start with a slash, which should not appear as a folder of its own.
  const isAtBoundary = prefix === "" || prefix.endsWith("/");
  let at = from === "" ? prefix : from;
  for (;;) {
    if (end !== NO_END && at >= end) return { entries, next: undefined };
    const key = bytesOfLatin1(at === "" ? "\0" : at);
    const { kvs } = await range({ key, rangeEnd, limit: 1, keysOnly: true });
    if (kvs[0] === undefined) return { entries, next: undefined };
    if (entries.length === limit) return { entries, next: at };
    const found = latin1Of(decodedKeyValue(kvs[0]).key);
    const slash = found.indexOf("/", prefix.length + (isAtBoundary && found[prefix.length] === "/" ? 1 : 0));
    if (slash === -1) {
      entries.push({ key: found, isFolder: false });
      at = `${found}\0`;
    } else {
      const folder = found.slice(0, slash + 1);
      entries.push({ key: folder, isFolder: true });
      at = latin1Of(prefixEnd(bytesOfLatin1(folder)));
    }
  }
}
