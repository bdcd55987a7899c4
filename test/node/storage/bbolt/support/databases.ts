/** bbolt files, for tests. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll } from "vitest";
import { BboltReader } from "../../../../../src/node/storage/bbolt/reader.ts";
import { type BboltBucket, type BboltItem, bboltFile } from "../../../../../src/node/storage/bbolt/writer.ts";

const all = mkdtempSync(join(tmpdir(), "quorate-bbolt-"));
afterAll(() => rmSync(all, { recursive: true, force: true }));

let files = 0;

/** @returns the path of a file that holds `bytes`. */
export function fileOf(bytes: Uint8Array): string {
  files += 1;
  const path = join(all, `${files}.db`);
  writeFileSync(path, bytes);
  return path;
}

export function bucket(name: string, items: readonly BboltItem[] = []): BboltBucket {
  return { name, items: () => items };
}

export function written(buckets: readonly BboltBucket[], txid = 7): Buffer {
  return Buffer.concat([...bboltFile(buckets, txid)]);
}

/** Opens the file of these bytes for as long as `work` takes. */
export function reading<T>(bytes: Uint8Array, work: (reader: BboltReader) => T): T {
  const reader = BboltReader.open(fileOf(bytes));
  try {
    return work(reader);
  } finally {
    reader.close();
  }
}

/** All that is in a file, with keys and values in hex. */
export function contentsOf(bytes: Uint8Array): Record<string, [key: string, value: string][]> {
  const hex = (part: Uint8Array): string => Buffer.from(part).toString("hex");
  return reading(bytes, (reader) =>
    Object.fromEntries(
      reader
        .bucketNames()
        .map((name) => [
          name,
          [...reader.items(name)].map(({ key, value }): [string, string] => [hex(key), hex(value)]),
        ]),
    ),
  );
}
