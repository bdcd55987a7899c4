import { expect, test } from "vitest";
import type { RangeResult } from "#etcd-api/proto/gen/results_pb.ts";
import { type RangeRequest, RangeRequestSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { KeySpace } from "#etcd-core/state/mvcc/key-space.ts";
import { PART_BYTES, RangeCursor } from "#etcd-core/state/mvcc/range-cursor.ts";
import { createFilledKeySpace, formatNumberedKey } from "./support/key-spaces.ts";
import { buildDelete, buildPut, buildRange, type Fields } from "./support/requests.ts";

function readParts(space: KeySpace, request: RangeRequest, afterPart = (): void => {}): RangeResult[] {
  const cursor = new RangeCursor(request);
  const parts: RangeResult[] = [];
  while (parts.at(-1)?.header === undefined) {
    expect(parts.length).toBeLessThan(100);
    parts.push(space.readNextPart(cursor));
    afterPart();
  }
  return parts;
}

const all = (more: Fields<typeof RangeRequestSchema> = {}): RangeRequest => buildRange("\0", "\0", more);

test.for<[string, RangeRequest]>([
  ["all keys", all()],
  ["a bounded range", buildRange(formatNumberedKey(3), formatNumberedKey(30))],
  ["a single key", buildRange(formatNumberedKey(3))],
  ["a limit", all({ limit: 15n })],
  ["a limit that equals the count", all({ limit: 35n })],
  ["an old revision", all({ revision: 25n })],
  ["countOnly", all({ countOnly: true })],
  ["keysOnly", all({ keysOnly: true })],
])("a cursor's parts add up to the plain range for %s, despite writes between them", ([, request]) => {
  const space = createFilledKeySpace(40, 1);
  space.deleteRange(buildDelete(formatNumberedKey(10), formatNumberedKey(15)));
  const expected = space.range(request);
  const parts = readParts(space, request, () => {
    space.put(buildPut(formatNumberedKey(20), "new"));
    space.deleteRange(buildDelete(formatNumberedKey(21)));
  });
  expect({ ...parts.at(-1), kvs: parts.flatMap(({ kvs }) => kvs) }).toEqual(expected);
  expect(parts.slice(0, -1).filter(({ more, count }) => more || count > 0)).toEqual([]);
});

test("a cursor fails once its revision is compacted", () => {
  const space = createFilledKeySpace(40);
  const compact = (): void => {
    space.put(buildPut("a"));
    space.compact(space.revision);
  };
  expect(() => readParts(space, all(), compact)).toThrow(RPC_ERRORS.compacted);
});

test("a cursor's part ends when its values reach the byte limit", () => {
  const parts = readParts(createFilledKeySpace(5, PART_BYTES / 2), all());
  expect(parts.map(({ kvs }) => kvs.length)).toEqual([2, 2, 1]);
});

test("a cursor's parts double up to 1,000 values, and even a count takes several parts for many keys", () => {
  const space = createFilledKeySpace(10_500);
  const lengths = readParts(space, all({ limit: 3500n })).map(({ kvs }) => kvs.length);
  expect(lengths).toEqual([10, 20, 40, 80, 160, 320, 640, 1000, 1000, 230]);
  expect(readParts(space, all({ countOnly: true })).map(({ count }) => count)).toEqual([0n, 10_500n]);
});
