import { describe, expect, test } from "vitest";
import type { OpenRange } from "#etcd-core/state/mvcc/range.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { createFilledKeySpace, formatNumberedKey } from "./support/key-spaces.ts";
import { buildDelete, buildPut, buildRange } from "./support/requests.ts";

const KEY = formatNumberedKey(0);

function readRest(previous: OpenRange | undefined): unknown {
  expect(previous?.kvs).toEqual([]);
  if (previous?.rest !== undefined) runToEnd(previous.rest);
  return previous?.kvs;
}

describe("long previous values are read after the entry is applied", () => {
  test("for a put", () => {
    const space = createFilledKeySpace(1, 20_000);
    const { kvs } = space.range(buildRange(KEY));
    const { prevKv, previous } = space.put(buildPut(KEY, "new", { prevKv: true }));
    space.put(buildPut(KEY, "newer"));
    expect(prevKv).toBeUndefined();
    expect(readRest(previous)).toEqual(kvs);
  });

  test("for a delete", () => {
    const space = createFilledKeySpace(2, 20_000);
    const { kvs } = space.range(buildRange(KEY, "\0"));
    const { deleted, prevKvs, previous } = space.deleteRange(buildDelete(KEY, "\0", { prevKv: true }));
    space.put(buildPut(KEY, "newer"));
    expect([deleted, prevKvs]).toEqual([2n, []]);
    expect(readRest(previous)).toEqual(kvs);
  });
});

test("a member reads no previous value if none of its clients waits for the write", () => {
  const space = createFilledKeySpace(1, 1);
  expect(space.put(buildPut(KEY, "new", { prevKv: true }), false).prevKv).toBeUndefined();
  expect(space.deleteRange(buildDelete(KEY, "", { prevKv: true }), false)).toMatchObject({
    deleted: 1n,
    prevKvs: [],
  });
});
