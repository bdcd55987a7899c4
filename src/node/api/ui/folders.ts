/**
 * Keys as a person looks through them: level by level, as `/` divides them. A folder costs one question however much is in
 * it, since the next one is looked for behind its end.
 */
import { bytesOfLatin1, latin1Of } from "../../../lib/latin1.ts";
import type { RangeRequest, RangeResponse } from "../../../wire/proto/gen/rpc.ts";
import { prefixEnd } from "../../../wire/proto/prefix-end.ts";
import { plain } from "../v3/in-process-client.ts";

export interface Listed {
  /** One character a byte; of a folder up to its slash. */
  readonly key: string;
  readonly isFolder: boolean;
}

export interface Listing {
  readonly entries: readonly Listed[];
  /** Where to go on; undefined: that was all. */
  readonly next: string | undefined;
}

/** Of a range that goes on to the last key. */
const NO_END = "\0";

type Ask = (request: Partial<RangeRequest>) => Promise<RangeResponse>;

/** @param prefix One character a byte; empty: all keys. @param from As `next` was; empty: from the beginning. */
export async function listLevel(ask: Ask, prefix: string, from: string, limit: number): Promise<Listing> {
  const entries: Listed[] = [];
  const rangeEnd = prefixEnd(bytesOfLatin1(prefix));
  const end = latin1Of(rangeEnd);
  // Most keys begin with a slash, which alone is no folder worth a step.
  const isBetween = prefix === "" || prefix.endsWith("/");
  let at = from === "" ? prefix : from;
  for (;;) {
    if (end !== NO_END && at >= end) return { entries, next: undefined };
    const key = bytesOfLatin1(at === "" ? "\0" : at);
    const { kvs } = await ask({ key, rangeEnd, limit: 1, keysOnly: true });
    if (kvs[0] === undefined) return { entries, next: undefined };
    if (entries.length === limit) return { entries, next: at };
    const found = latin1Of(plain(kvs[0]).key);
    const slash = found.indexOf("/", prefix.length + (isBetween && found[prefix.length] === "/" ? 1 : 0));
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
