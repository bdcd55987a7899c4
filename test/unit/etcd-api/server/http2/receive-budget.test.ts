import { expect, test } from "vitest";
import { type LongMessage, ReceiveBudget } from "#etcd-api/server/http2/receive-budget.ts";

const MEBIBYTE = 1024 * 1024;

test("ReceiveBudget limits the bytes that one connection holds", () => {
  const budget = new ReceiveBudget();
  expect(budget.hold(72 * MEBIBYTE)).toBe(true);
  expect(budget.hold(1)).toBe(false);
  budget.release(2);
  expect(budget.hold(1)).toBe(true);
});

test("ReceiveBudget admits long messages in arrival order", () => {
  const budget = new ReceiveBudget();
  const granted: string[] = [];
  const begin = (name: string, mebibytes: number): LongMessage =>
    budget.beginLong(mebibytes * MEBIBYTE, () => void granted.push(name));
  const a = begin("a", 5);
  const b = begin("b", 3);
  begin("c", 7);
  begin("d", 1);
  expect(granted).toEqual(["a", "b"]);
  budget.endLong(a);
  expect(granted).toEqual(["a", "b"]);
  budget.endLong(b);
  expect(granted).toEqual(["a", "b", "c", "d"]);
});

test("ReceiveBudget skips a canceled long message, and admits one larger than the budget alone", () => {
  const budget = new ReceiveBudget();
  const granted: string[] = [];
  const begin = (name: string, mebibytes: number): LongMessage =>
    budget.beginLong(mebibytes * MEBIBYTE, () => void granted.push(name));
  const huge = begin("huge", 1000);
  const gone = begin("gone", 1);
  begin("last", 8);
  budget.endLong(gone);
  expect(granted).toEqual(["huge"]);
  budget.endLong(huge);
  expect(granted).toEqual(["huge", "last"]);
});
