/** bbolt files, for tests. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { BboltReader } from "#etcd-core/bbolt/reader.ts";
import { type BboltBucket, type BboltItem, layOutFile } from "#etcd-core/bbolt/writer.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

/** Writes `bytes` to a temporary file, and returns its path. */
export function writeTemporaryFile(bytes: Uint8Array): string {
  const path = join(createTemporaryFolder(), "bbolt.db");
  writeFileSync(path, bytes);
  return path;
}

export function bucket(name: string, items: readonly BboltItem[] = []): BboltBucket {
  return { name, items: () => items };
}

export function encodeDatabase(buckets: readonly BboltBucket[], txid = 7): Buffer {
  return Buffer.concat([...layOutFile(buckets, txid).chunks()]);
}

/** Writes the bytes to a file, and keeps a reader open while `work` runs. */
export function withReader<T>(bytes: Uint8Array, work: (reader: BboltReader) => T): T {
  const reader = BboltReader.open(writeTemporaryFile(bytes));
  try {
    return work(reader);
  } finally {
    reader.close();
  }
}

/** Reads all buckets of a file, with keys and values in hex. */
export function readBuckets(bytes: Uint8Array): Record<string, [key: string, value: string][]> {
  const hex = (part: Uint8Array): string => Buffer.from(part).toString("hex");
  return withReader(bytes, (reader) =>
    Object.fromEntries(
      reader
        .listBuckets()
        .map((name) => [
          name,
          [...reader.items(name)].map(({ key, value }): [string, string] => [hex(key), hex(value)]),
        ]),
    ),
  );
}
