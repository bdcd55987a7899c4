/** Configuration changes as entries of the log. Pure. */

import { decodeConfChangeV1, decodeConfChangeV2, encodeConfChange } from "./codecs/conf-codec.ts";
import type { ConfChange } from "./conf.ts";
import { type Entry, EntryType, proposal } from "./message.ts";

/** The entry that proposes a change. */
export function toConfChangeEntry(change: ConfChange): Entry {
  const type = change.version === 1 ? EntryType.confChange : EntryType.confChangeV2;
  return proposal(encodeConfChange(change), type);
}

/** Decodes an entry's change. Returns undefined for a normal entry. @throws RefusedError if malformed. */
export function decodeConfChangeEntry(entry: Entry): ConfChange | undefined {
  switch (entry.type) {
    case EntryType.normal:
      return undefined;
    case EntryType.confChange:
      return decodeConfChangeV1(entry.data);
    case EntryType.confChangeV2:
      return decodeConfChangeV2(entry.data);
    default:
      return entry.type satisfies never;
  }
}
