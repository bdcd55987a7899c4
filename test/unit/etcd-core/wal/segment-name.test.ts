import { expect, test } from "vitest";
import { formatSegmentName, parseSegmentName, sliceSegments } from "#etcd-core/wal/segment-name.ts";

test("a segment name is two numbers of 16 hex digits", () => {
  expect(formatSegmentName({ sequence: 10, index: 0x2a })).toBe("000000000000000a-000000000000002a.wal");
  expect(parseSegmentName("000000000000000a-000000000000002a.wal")).toEqual({ sequence: 10, index: 42 });
});

test.each([
  "0.tmp",
  "000000000000000a-000000000000002a.wal.broken",
  "a-2a.wal",
  "000000000000000A-000000000000002A.wal",
  "ffffffffffffffff-0000000000000000.wal",
])("%s is not a valid segment name", (name) => {
  expect(parseSegmentName(name)).toBeUndefined();
});

test("reading starts at the last segment that may hold the entry", () => {
  const names = [
    { sequence: 3, index: 10 },
    { sequence: 4, index: 20 },
    { sequence: 5, index: 30 },
  ];
  expect(sliceSegments(names, 35)).toEqual(names.slice(2));
  expect(sliceSegments(names, 20)).toEqual(names.slice(1));
  expect(sliceSegments(names, 19)).toEqual(names);
  expect(sliceSegments(names, 9)).toBeUndefined();
});
