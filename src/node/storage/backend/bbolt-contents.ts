/** Converts a backend's contents to etcd's bbolt format. Pure. Source: etcd `server/mvcc/buckets/bucket.go`. */

import { bytesOfLatin1, latin1Of } from "../../../lib/latin1.ts";
import { type BboltBucket, type BboltFile, layOutFile } from "../bbolt/writer.ts";
import { type Backend, BUCKETS } from "./backend.ts";
import type { Contents } from "./contents.ts";
import { decodeRevisionKey, encodeRevisionKey } from "./revision-key.ts";

const KEY_BUCKET = "key";

/** Any will do: it counts the transactions of a database, and this one has seen none. */
const TRANSACTION = 1;

/** Reads `contents` twice: immediately for the file size, and lazily for the pages. */
export function bboltFileOf(contents: Contents): BboltFile {
  const small = BUCKETS.map((name): BboltBucket => {
    const items = contents.entries(name).map(([key, value]) => ({ key: bytesOfLatin1(key), value }));
    return { name, items: () => items };
  });
  return layOutFile([...small, keyBucket(contents)], TRANSACTION);
}

function keyBucket(contents: Contents): BboltBucket {
  return {
    name: KEY_BUCKET,
    *sizes() {
      for (const { main, sub, isTombstone, valueBytes } of contents.revisionSizes())
        yield { key: encodeRevisionKey(main, sub, isTombstone), valueBytes };
    },
    *items() {
      for (const { main, sub, isTombstone, value } of contents.revisions())
        yield { key: encodeRevisionKey(main, sub, isTombstone), value };
    },
  };
}

/** What reads a bbolt file (`BboltReader`). */
export interface BboltItems {
  items(bucket: string): Iterable<{ readonly key: Uint8Array; readonly value: Uint8Array }>;
}

/**
 * Puts all that etcd keeps in a bbolt file into `backend`, which is empty. Gives way after each item, so that whoever
 * calls can commit now and then.
 * @throws RefusedError revision_key, bbolt_damaged
 */
export function* copyBbolt(from: BboltItems, backend: Pick<Backend, "putRevision" | "put">): Generator<void> {
  for (const bucket of BUCKETS) {
    for (const { key, value } of from.items(bucket)) {
      backend.put(bucket, latin1Of(key), value);
      yield;
    }
  }
  for (const { key, value } of from.items(KEY_BUCKET)) {
    const { main, sub, isTombstone } = decodeRevisionKey(key);
    backend.putRevision(main, sub, isTombstone, value);
    yield;
  }
}
