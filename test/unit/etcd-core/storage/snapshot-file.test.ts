import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { checkSnapshotHash, withHash } from "#etcd-core/storage/snapshot-file.ts";
import { createSnapFolder } from "./support/files.ts";

/** Writes the chunks and their hash to a file, after applying `change` to the bytes. */
function writeSnapshotFile(change: (bytes: Buffer) => Buffer = (bytes) => bytes): string {
  const path = join(createSnapFolder(), "saved");
  const chunks = [Buffer.alloc(4096, 1), Buffer.alloc(8192, 2)];
  writeFileSync(path, change(Buffer.concat([...withHash(chunks)])));
  return path;
}

test("a snapshot file passes the hash check when it is intact", async () => {
  await expect(checkSnapshotHash(writeSnapshotFile())).resolves.toBeUndefined();
});

test.each<[string, (bytes: Buffer) => Buffer, string]>([
  ["a changed byte", (bytes) => bytes.fill(9, 77, 78), "expected sha256"],
  ["a wrong hash", (bytes) => bytes.fill(9, bytes.length - 4), "expected sha256"],
  ["a missing page", (bytes) => bytes.subarray(4096), "expected sha256"],
  ["no hash", (bytes) => bytes.subarray(0, -32), "snapshot missing hash but --skip-hash-check=false"],
  ["no bytes", () => Buffer.alloc(0), "snapshot missing hash"],
])("a snapshot file with %s fails the hash check", async (_, change, message) => {
  await expect(checkSnapshotHash(writeSnapshotFile(change))).rejects.toThrow(message);
});
