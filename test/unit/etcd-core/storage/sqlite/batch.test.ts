import { expect, test } from "vitest";
import { type BatchTarget, BatchWriter, readBatch } from "#etcd-core/storage/sqlite/batch.ts";

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");

function read(bytes: Uint8Array): string[] {
  const changes: string[] = [];
  const target: BatchTarget = {
    putRevision: (main, sub, isTombstone, value) =>
      changes.push(`put ${main}/${sub} ${isTombstone} ${text(value)}`),
    deleteRevision: (main, sub) => changes.push(`delete ${main}/${sub}`),
    put: (bucket, key, value) => changes.push(`put ${bucket} ${text(key)} ${text(value)}`),
    delete: (bucket, key) => changes.push(`delete ${bucket} ${text(key)}`),
  };
  readBatch(bytes, target);
  return changes;
}

test("a batch's changes are read back in the order written", () => {
  const batch = new BatchWriter();
  batch.putRevision(2, 0, false, Buffer.from("one"));
  batch.putRevision(Number.MAX_SAFE_INTEGER, 2 ** 33, true, Buffer.from(""));
  batch.deleteRevision(2, 0);
  batch.put("lease", "\u0000\u00ff", Buffer.from("x"));
  batch.delete("members_removed", "gone");
  expect(read(batch.take())).toEqual([
    "put 2/0 false one",
    "put 9007199254740991/8589934592 true ",
    "delete 2/0",
    "put lease \u0000\u00ff x",
    "delete members_removed gone",
  ]);
  expect(batch.length).toBe(0);
  expect(read(batch.take())).toEqual([]);
});

test("a batch grows its buffer for large values", () => {
  const batch = new BatchWriter();
  const values = [10, 100_000, 1_500_000, 3].map((length) => "v".repeat(length));
  for (const [i, value] of values.entries()) batch.putRevision(i, 0, false, Buffer.from(value));
  expect(read(batch.take())).toEqual(values.map((value, i) => `put ${i}/0 false ${value}`));
});
