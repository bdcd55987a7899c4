/** One test for each rule of ranges. against-model.test.ts checks combinations of the rules against a model. */

import { describe, expect, test, vi } from "vitest";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import { type KeyValue, KeyValueSchema } from "#etcd-api/proto/gen/kv_pb.ts";
import { type RangeResult, RangeResultSchema } from "#etcd-api/proto/gen/results_pb.ts";
import {
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
  RangeRequestSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { KeySpace } from "#etcd-core/state/mvcc/key-space.ts";
import { RESPONSE_TOO_LARGE } from "#etcd-core/state/mvcc/range-size.ts";
import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { Random } from "#test/sim/random.ts";
import { MemoryBackend } from "#test/support/memory-backend.ts";
import { createFilledKeySpace, formatNumberedKey } from "./support/key-spaces.ts";
import { PlainLeases } from "./support/leases.ts";
import {
  buildDelete,
  buildPut,
  buildRange,
  buildTxn,
  type Fields,
  putOp,
  unknownEnum,
} from "./support/requests.ts";

function keySpace(): KeySpace {
  return runToEnd(KeySpace.openInSteps(new MemoryBackend(), new PlainLeases(new Set())));
}

/** Formats a response as `a=1 b=2 of 5 more @7`: the pairs, the count, the `more` flag and the header's revision. */
function formatResponse({ kvs, count, more, header }: RangeResult): string {
  const items = kvs.map((kv) => {
    const { key, value } = decodeMessage(KeyValueSchema, kv);
    return `${decodeLatin1(key)}=${decodeLatin1(value)}`;
  });
  return [...items, "of", String(count), ...(more ? ["more"] : []), `@${header?.revision}`].join(" ");
}

/**
 * Puts a to d at revisions 2 to 5, puts c again at 6, and deletes a at 7. The values sort in the opposite order to the
 * keys.
 */
function filled(): KeySpace {
  const space = keySpace();
  for (const [key, value] of [
    ["a", "4"],
    ["b", "3"],
    ["c", "2"],
    ["d", "1"],
  ] as const)
    space.put(buildPut(key, value));
  space.put(buildPut("c", "0"));
  space.deleteRange(buildDelete("a"));
  return space;
}

const ALL = ["\0", "\0"] as const;
const readRange = (
  space: KeySpace,
  more: Fields<typeof RangeRequestSchema> = {},
  [key, end] = ALL as readonly [string, string],
): string => formatResponse(space.range(buildRange(key, end, more)));

describe("a range's bounds", () => {
  const space = filled();

  test.each([
    [["b", ""], "b=3 of 1 @7"],
    [["a", ""], "of 0 @7"],
    [["b", "d"], "b=3 c=0 of 2 @7"],
    [["c", "\0"], "c=0 d=1 of 2 @7"],
    [["d", "b"], "of 0 @7"],
    [["b", "b"], "of 0 @7"],
    [ALL, "b=3 c=0 d=1 of 3 @7"],
  ] as const)("%j gives %j", ([key, end], expected) => {
    expect(readRange(space, {}, [key, end])).toBe(expected);
    expect(readRange(space, { countOnly: true }, [key, end])).toBe(expected.slice(expected.indexOf("of")));
  });
});

describe("a range's revision", () => {
  test("0 or less means the current revision, which the header always reports", () => {
    const space = filled();
    expect(readRange(space, { revision: 0n })).toBe("b=3 c=0 d=1 of 3 @7");
    expect(readRange(space, { revision: -5n })).toBe("b=3 c=0 d=1 of 3 @7");
    expect(readRange(space, { revision: 5n })).toBe("a=4 b=3 c=2 d=1 of 4 @7");
    expect(readRange(space, { revision: 1n })).toBe("of 0 @7");
    expect(readRange(space, { revision: 5n, countOnly: true })).toBe("of 4 @7");
  });

  test("is rejected if it is in the future or below the compact revision", () => {
    const space = filled();
    expect(() => readRange(space, { revision: 8n })).toThrow(RPC_ERRORS.futureRevision);
    space.compact(5);
    expect(() => readRange(space, { revision: 4n })).toThrow(RPC_ERRORS.compacted);
    expect(() => readRange(space, { revision: 4n }, ["x", ""])).toThrow(RPC_ERRORS.compacted);
    expect(readRange(space, { revision: 5n })).toBe("a=4 b=3 c=2 d=1 of 4 @7");
  });
});

describe("a range's limit and filters", () => {
  const space = filled();

  test("a limit sets `more`, and the count still includes all keys", () => {
    expect(readRange(space, { limit: 2n })).toBe("b=3 c=0 of 3 more @7");
    expect(readRange(space, { limit: 3n })).toBe("b=3 c=0 d=1 of 3 @7");
    expect(readRange(space, { limit: -1n })).toBe("b=3 c=0 d=1 of 3 @7");
    expect(readRange(space, { limit: 1n, revision: 5n })).toBe("a=4 of 4 more @7");
  });

  test("the count is taken before the filters, the limit after them", () => {
    expect(readRange(space, { minModRevision: 5n })).toBe("c=0 d=1 of 3 @7");
    expect(readRange(space, { maxModRevision: 5n })).toBe("b=3 d=1 of 3 @7");
    expect(readRange(space, { minCreateRevision: 4n })).toBe("c=0 d=1 of 3 @7");
    expect(readRange(space, { maxCreateRevision: 4n })).toBe("b=3 c=0 of 3 @7");
    expect(readRange(space, { minModRevision: 5n, limit: 1n })).toBe("c=0 of 3 more @7");
    expect(readRange(space, { minModRevision: 6n, limit: 1n })).toBe("c=0 of 3 @7");
    expect(readRange(space, { minModRevision: 7n }, ["b", ""])).toBe("of 1 @7");
  });

  test("keysOnly omits the value and keeps all other fields", () => {
    const { kvs } = space.range(buildRange("c", "", { keysOnly: true }));
    const [kv] = kvs.map((item) => decodeMessage(KeyValueSchema, item));
    expect(kv).toMatchObject({ createRevision: 4n, modRevision: 6n, version: 2n, lease: 0n });
    expect(kv?.value.length).toBe(0);
  });
});

describe("a range's sort order", () => {
  const space = filled();

  test.each<[string, Fields<typeof RangeRequestSchema>, string]>([
    ["descending by key", { sortOrder: 2 }, "d=1 c=0 b=3 of 3 @7"],
    ["ascending by value", { sortOrder: 1, sortTarget: 4 }, "c=0 d=1 b=3 of 3 @7"],
    ["descending by version, with ties in key order", { sortOrder: 2, sortTarget: 1 }, "c=0 b=3 d=1 of 3 @7"],
    ["descending by create revision", { sortOrder: 2, sortTarget: 2 }, "d=1 c=0 b=3 of 3 @7"],
    ["ascending by mod revision", { sortOrder: 1, sortTarget: 3 }, "b=3 d=1 c=0 of 3 @7"],
    ["is ascending if only a target is given", { sortTarget: 4 }, "c=0 d=1 b=3 of 3 @7"],
    [
      "is key order if the requested order is unknown",
      { sortOrder: unknownEnum(7), sortTarget: 4 },
      "b=3 c=0 d=1 of 3 @7",
    ],
    ["applies to all keys before the limit", { sortOrder: 1, sortTarget: 4, limit: 1n }, "c=0 of 3 more @7"],
    [
      "applies only to the fetched keys if only a target is given",
      { sortTarget: 4, limit: 1n, revision: 4n },
      "b=3 of 3 more @7",
    ],
  ])("%s", (_what, request, expected) => {
    expect(readRange(space, request)).toBe(expected);
  });

  test("an unknown sort target is rejected before any other check", () => {
    for (const sortTarget of [-1, 5].map(unknownEnum)) {
      expect(() => readRange(space, { sortTarget, revision: 99n })).toThrow(RPC_ERRORS.invalidSortOption);
      expect(() => readRange(space, { sortTarget, countOnly: true }, ["b", ""])).toThrow(
        RPC_ERRORS.invalidSortOption,
      );
    }
  });
});

describe("a range read in slices", () => {
  const COUNT = 25_000;
  const formatKey = (at: number): string => String(at).padStart(5, "0");

  function large(): KeySpace {
    const space = keySpace();
    for (let at = 0; at < COUNT; at += 1) space.put(buildPut(formatKey(at), "old"));
    return space;
  }

  test.each<[string, Fields<typeof RangeRequestSchema>]>([
    ["all keys", {}],
    ["an old revision", { revision: 20_000n }],
    ["a limit", { limit: 12_345n }],
    ["countOnly", { countOnly: true, revision: 20_000n }],
    ["a sort by value", { sortTarget: 4, sortOrder: 2, limit: 3n }],
    ["a sort by version", { sortTarget: 1, sortOrder: 2, limit: 3n }],
    ["a filter", { minCreateRevision: 24_000n }],
  ])("with %s matches a single read, despite changes between the slices", (_what, request) => {
    const space = large();
    for (let at = 0; at < COUNT; at += 200) space.deleteRange(buildDelete(formatKey(at)));
    // This revision's counts replace those that the index has cached for the expected result.
    const evict = (): unknown => space.range(buildRange(...ALL, { countOnly: true, revision: 5n }));
    const expected = space.range(buildRange(...ALL, request));
    evict();
    const release = space.hold();
    const found = space.openRange(buildRange(...ALL, request));
    let count = 0;
    while (found.rest?.next().done === false) {
      space.put(buildPut(formatKey((count * 17) % COUNT), "new"));
      space.put(buildPut(`${formatKey((count * 29) % COUNT)}+`, "new"));
      space.deleteRange(buildDelete(formatKey(count * 3)));
      if (count === 1) space.compact(space.revision);
      space.compactSlice();
      count += 1;
    }
    release();
    expect(formatResponse(found)).toBe(formatResponse(expected));
    expect(count).toBeGreaterThan(1);
    while (space.compactSlice());
    expect(space.finishedCompactRevision).toBe(space.compactRevision);
  });

  test("returns every key once and in order, and tells how much memory its rest needs", () => {
    const space = createFilledKeySpace(3000, 100);
    const found = space.openRange(buildRange(...ALL));
    space.deleteRange(buildDelete(...ALL));
    expect(found.source && space.startSizeEstimate().addRange(...found.source).bytes).toBeGreaterThan(
      3000 * 100,
    );
    while (found.rest?.next().done === false);
    const keys = found.kvs.map((encoded) => decodeLatin1(decodeMessage(KeyValueSchema, encoded).key));
    expect(keys).toEqual(Array.from({ length: 3000 }, (_, at) => formatNumberedKey(at)));
  });

  test("delays a later compaction until it ends", () => {
    const space = large();
    const release = space.hold();
    for (let at = 0; at < 3; at += 1) space.put(buildPut(formatKey(at), "new"));
    space.compact(space.revision);
    for (let at = 0; at < 100; at += 1) expect(space.compactSlice()).toBe(true);
    release();
    while (space.compactSlice());
    expect(space.finishedCompactRevision).toBe(space.compactRevision);
  });

  test("counts the pages of a list at an old revision without visiting the keys again", () => {
    const space = large();
    const { revision } = space;
    for (let at = 0; at < COUNT; at += 100) space.deleteRange(buildDelete(formatKey(at)));
    const page = (first: number) => {
      const found = space.openRange(
        buildRange(formatKey(first), "\0", { limit: 10n, revision: BigInt(revision) }),
      );
      return { steps: [...(found.rest ?? [])].length, count: found.count };
    };
    expect(page(0).steps).toBeGreaterThan(10);
    for (const first of [10, 777, 24_995])
      expect(page(first)).toEqual({ steps: 0, count: BigInt(COUNT - first) });
  });

  test("throws validation errors at the first slice", () => {
    const space = large();
    expect(() => space.openRange(buildRange(...ALL, { revision: BigInt(COUNT + 2) }))).toThrow(
      RPC_ERRORS.futureRevision,
    );
    expect(() => space.openRange(buildRange(...ALL, { sortTarget: unknownEnum(9) }))).toThrow(
      RPC_ERRORS.invalidSortOption,
    );
  });
});

describe("a range of large values", () => {
  test.for<[string, Fields<typeof RangeRequestSchema>]>([
    ["all keys", {}],
    ["a limit in descending order", { limit: 3n, sortOrder: RangeRequest_SortOrder.DESCEND }],
    ["keysOnly in the order of the values", { keysOnly: true, sortTarget: RangeRequest_SortTarget.VALUE }],
  ])("with %s knows its encoded length before it reads a large value", ([, request]) => {
    const space = createFilledKeySpace(9, 2 ** 20);
    space.txn(buildTxn([putOp("short", "x"), putOp("second of its revision", "y")]), false);
    const found = space.openRange(buildRange(...ALL, request));
    while (found.measure === undefined && found.rest?.next().done === false);
    // Only the two short values may have been read.
    expect(found.kvs.length).toBeLessThanOrEqual(2);
    const length = found.measure && runToEnd(found.measure);
    while (found.rest?.next().done === false);
    expect(length).toBe(encodeMessage(RangeResultSchema, { kvs: found.kvs }).length);
  });

  test("reads one value in each step, and is not measured if it fits into memory", () => {
    const found = createFilledKeySpace(3, 200_000).openRange(buildRange(...ALL));
    const lengths = [found.kvs.length];
    while (found.rest?.next().done === false) lengths.push(found.kvs.length);
    expect([...lengths, found.kvs.length]).toEqual([0, 1, 2, 3]);
    expect(found.measure).toBeUndefined();
  });

  test("cannot be sorted by value if the values exceed 64 MiB, but can be sorted by another field", () => {
    const space = createFilledKeySpace(64, 2 ** 20);
    const first = { limit: 1n, keysOnly: true, sortOrder: RangeRequest_SortOrder.ASCEND };
    expect(() => readRange(space, { ...first, sortTarget: RangeRequest_SortTarget.VALUE })).toThrow(
      RESPONSE_TOO_LARGE,
    );
    expect(
      space.range(
        buildRange(...ALL, { ...first, keysOnly: false, sortTarget: RangeRequest_SortTarget.VERSION }),
      ).count,
    ).toBe(64n);
  });
});

describe("a range that does not read each value on its own", () => {
  const decodeAll = ({ kvs }: RangeResult): KeyValue[] => kvs.map((kv) => decodeMessage(KeyValueSchema, kv));
  const withoutValues = (range: RangeResult): KeyValue[] =>
    decodeAll(range).map((kv) => ({ ...kv, value: new Uint8Array(0) }));

  test("has the stored fields with keysOnly, even if a lease no longer exists", () => {
    const backend = new MemoryBackend();
    const open = (...leases: bigint[]): KeySpace =>
      runToEnd(KeySpace.openInSteps(backend, new PlainLeases(new Set(leases))));
    const random = new Random(1);
    const before = open(7n, -8n);
    for (let at = 0; at < 300; at += 1) {
      const key = `\u00ff${random.below(40)}`;
      if (random.below(5) === 0) before.deleteRange(buildDelete(key));
      else before.put(buildPut(key, "value", { lease: random.pick([0n, 7n, -8n]) }));
    }
    const read = vi.spyOn(backend, "getRevision");
    for (const space of [before, open(7n)])
      for (const revision of [0n, 200n]) {
        const expected = withoutValues(space.range(buildRange(...ALL, { revision })));
        expect(new Set(expected.map(({ lease }) => lease))).toEqual(new Set([0n, 7n, -8n]));
        read.mockClear();
        expect(decodeAll(space.range(buildRange(...ALL, { revision, keysOnly: true })))).toEqual(expected);
        expect(read.mock.calls.length > 0).toBe(revision > 0n);
      }
  });

  test("does not show a write between its steps with keysOnly", () => {
    const space = createFilledKeySpace(3000, 1);
    const expected = withoutValues(space.range(buildRange(...ALL)));
    const found = space.openRange(buildRange(...ALL, { keysOnly: true }));
    for (let key = 2999; found.rest?.next().done === false; key -= 2) {
      space.put(buildPut(formatNumberedKey(key)));
      space.deleteRange(buildDelete(formatNumberedKey(key - 1)));
    }
    expect(decodeAll(found)).toEqual(expected);
  });

  test.each([RangeRequest_SortOrder.NONE, RangeRequest_SortOrder.DESCEND])(
    "has every value once if it is large, in sort order %i",
    (sortOrder) => {
      const space = createFilledKeySpace(1000, 10_000);
      const keys = Array.from({ length: 1000 }, (_, at) => formatNumberedKey(at));
      const found = decodeAll(space.range(buildRange(...ALL, { sortOrder })));
      expect(found.map(({ key }) => decodeLatin1(key))).toEqual(
        sortOrder === RangeRequest_SortOrder.NONE ? keys : keys.toReversed(),
      );
    },
  );
});
