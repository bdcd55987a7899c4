/** Converts a backend's contents to etcd's bbolt format. Pure. Source: etcd `server/mvcc/buckets/bucket.go`. */

import { encodeLatin1 } from "#lib/bytes/latin1.ts";
import { type BboltBucket, type BboltFile, layOutFile } from "../bbolt/writer.ts";
import { BUCKETS, KEY_BUCKET } from "./backend.ts";
import type { BackendContents } from "./contents.ts";
import { borrowRevisionKey, encodeRevisionKey } from "./revision-key.ts";

/** Lays out a bbolt file. It reads `contents` twice: at once for the file size, and lazily for the pages. */
export function buildBboltFile(contents: BackendContents): BboltFile {
  const small = BUCKETS.map((name): BboltBucket => {
    const items = contents.entries(name).map(([key, value]) => ({ key: encodeLatin1(key), value }));
    return { name, items: () => items };
  });
  return layOutFile([...small, buildKeyBucket(contents)]);
}

function buildKeyBucket(contents: BackendContents): BboltBucket {
  return {
    name: KEY_BUCKET,
    *sizes() {
      for (const { main, sub, isTombstone, valueBytes } of contents.revisionSizes())
        yield { key: encodeRevisionKey(main, sub, isTombstone), valueBytes };
    },
    *items() {
      for (const { main, sub, isTombstone, value } of contents.revisions(0, "borrowed"))
        yield { key: borrowRevisionKey(main, sub, isTombstone), value };
    },
  };
}
