import { expect, test } from "vitest";
import { type HeldBytes, type LongMessage, ReceiveBudget } from "../../../src/wire/grpc/receive-budget.ts";

const MEBIBYTE = 1024 * 1024;

test("what is held has a bound for each connection, and one for all", () => {
  const all: HeldBytes = { bytes: 0, bytesMax: 100 * MEBIBYTE };
  const [one, other] = [new ReceiveBudget(all), new ReceiveBudget(all)];
  expect(one.hold(64 * MEBIBYTE)).toBe(true);
  expect(one.hold(1)).toBe(false);
  one.release(1);
  expect(other.hold(36 * MEBIBYTE)).toBe(true);
  expect(other.hold(1)).toBe(false);
  one.release(64 * MEBIBYTE);
  expect(other.hold(1)).toBe(true);
});

test("long messages have their turn one after the other, and none is passed over", () => {
  const budget = new ReceiveBudget({ bytes: 0, bytesMax: 0 });
  const granted: string[] = [];
  const begin = (name: string, mebibytes: number): LongMessage =>
    budget.beginLong(mebibytes * MEBIBYTE, () => void granted.push(name));
  const [a, b] = [begin("a", 20), begin("b", 12)];
  begin("c", 30);
  begin("d", 1);
  expect(granted).toEqual(["a", "b"]);
  budget.endLong(a);
  expect(granted).toEqual(["a", "b"]);
  budget.endLong(b);
  expect(granted).toEqual(["a", "b", "c", "d"]);
});

test("one that is not wanted any more has no turn, and one that is larger than all room is let in alone", () => {
  const budget = new ReceiveBudget({ bytes: 0, bytesMax: 0 });
  const granted: string[] = [];
  const begin = (name: string, mebibytes: number): LongMessage =>
    budget.beginLong(mebibytes * MEBIBYTE, () => void granted.push(name));
  const huge = begin("huge", 1000);
  const gone = begin("gone", 1);
  begin("last", 32);
  budget.endLong(gone);
  expect(granted).toEqual(["huge"]);
  budget.endLong(huge);
  expect(granted).toEqual(["huge", "last"]);
});
