import { expect, test } from "vitest";
import { KeyTable } from "../../../../src/node/state/mvcc/key-table.ts";

test("keys of any length and ending find what is theirs", () => {
  const table = new KeyTable<number>();
  const keys = [
    "",
    "\0",
    "\xff",
    "a",
    "b",
    ...Array.from({ length: 5000 }, (_, at) => `/a/long/way/down/${at}`),
  ];
  for (const [at, key] of keys.entries()) table.add(key, at);
  expect(table.size).toBe(keys.length);
  expect(keys.every((key, at) => table.get(key) === at)).toBe(true);
  table.delete("a");
  expect([table.get("a"), table.get("b"), table.size]).toEqual([undefined, 4, keys.length - 1]);
});
