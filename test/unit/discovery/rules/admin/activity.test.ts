import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  addCounts,
  addUptime,
  computeBuckets,
  computeMedianMs,
  HOUR_MS,
  type Interval,
  joinIntervals,
  parseHour,
  parseUptime,
  toDurationClass,
} from "#discovery/rules/admin/activity.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { NOW } from "#test/unit/discovery/support/make.ts";

const HOUR = { hour: 0, counts: { created: 1, refused: 0 }, bytes: 5 };
const UPTIME = { since: 0, outages: [[1, 2]] };

test("stored records are read back unchanged", () => {
  expect([parseHour(JSON.stringify(HOUR)), parseUptime(JSON.stringify(UPTIME))]).toEqual([HOUR, UPTIME]);
});

test.for([
  { hour: -1 },
  { hour: 8e15 },
  { bytes: "5" },
  { counts: [] },
  { counts: { created: 1, refused: null } },
])("an hour's record with %j counts as damaged", (damage) =>
  expect(parseHour(JSON.stringify({ ...HOUR, ...damage }))).toBeUndefined(),
);

test.for([
  { since: null },
  { outages: {} },
  { outages: [[1, 2], [1]] },
  { outages: [[1, "2"]] },
  { outages: ["12"] },
])("an uptime record with %j counts as damaged", (damage) =>
  expect(parseUptime(JSON.stringify({ ...UPTIME, ...damage }))).toBeUndefined(),
);

test("sums leave out the zeros, so an idle hour needs no record", () => {
  expect(addCounts([HOUR.counts, undefined, HOUR.counts])).toStrictEqual({ created: 2 });
});

test("intervals are joined up to the gap, and one inside another does not shorten it", () => {
  expect(
    joinIntervals(
      [
        [0, 1],
        [10, 20],
        [11, 12],
        [22, 23],
        [26, 27],
      ],
      2,
    ),
  ).toEqual([
    [0, 1],
    [10, 23],
    [26, 27],
  ]);
});

test("the outages of two front ends are merged in order, and recording began with the earlier one", () => {
  const merged = addUptime({ since: 5, outages: [[30, 40]] }, { since: 1, outages: [[10, 20]] }, 50);
  expect(merged).toEqual({
    since: 1,
    outages: [
      [10, 20],
      [30, 40],
    ],
  });
});

test("an hour is a gap only if it has no record and lies wholly before the recording or inside an outage", () => {
  const hours = [23, 20].map((hour) => ({ hour, counts: { created: hour }, bytes: hour }));
  const outages = [
    [18.5 * HOUR_MS, 18.6 * HOUR_MS],
    [20 * HOUR_MS, 22 * HOUR_MS],
  ] as const;
  const buckets = runToEnd(computeBuckets({ hours, since: 18 * HOUR_MS, outages, now: 23 * HOUR_MS }, "day"));
  expect(buckets.slice(17).map(({ from, ...rest }) => [from / HOUR_MS, rest])).toEqual([
    [17, {}],
    [18, { counts: {} }],
    [19, { counts: {} }],
    [20, { counts: { created: 20 }, bytes: 20 }],
    [21, {}],
    [22, { counts: {}, bytes: 20 }],
    [23, { counts: { created: 23 }, bytes: 23 }],
  ]);
});

test("overlapping outages are joined, and only the longest hundred of the last month are kept", () => {
  const short = Array.from({ length: 150 }, (_, at): Interval => [NOW + at * 10, NOW + at * 10 + 1]);
  const stored = { since: 1, outages: [[1, 9999] as const, [NOW - 900, NOW - 500] as const] };
  const added = { since: 5, outages: [[NOW - 700, NOW - 100] as const, ...short] };
  const { since, outages } = addUptime(stored, added, NOW);
  expect([since, outages.length, outages[0]]).toEqual([1, 100, [NOW - 900, NOW - 100]]);
});

test("the median duration is within 5% of the exact one", async () => {
  await fc.assert(
    fc.property(fc.array(fc.integer({ min: 1000, max: 400 * HOUR_MS }), { minLength: 1 }), (all) => {
      const exact = all.toSorted((a, b) => a - b)[Math.ceil(all.length / 2) - 1] ?? 0;
      const median = computeMedianMs(addCounts(all.map((ms) => ({ [toDurationClass(ms)]: 1 })))) ?? 0;
      expect(Math.abs(median / exact - 1)).toBeLessThan(0.05);
    }),
  );
});

test("a damaged record is ignored or yields only numbers", async () => {
  const field = fc.oneof(fc.jsonValue(), fc.nat());
  const record = fc.record({ hour: field, counts: field, bytes: field, since: field, outages: field });
  await fc.assert(
    fc.property(record, (value) => {
      const hour = parseHour(JSON.stringify(value));
      const uptime = parseUptime(JSON.stringify(value));
      const numbers = [...Object.values(hour?.counts ?? {}), ...(uptime?.outages.flat() ?? [])];
      expect(numbers.filter((it) => typeof it !== "number")).toEqual([]);
    }),
  );
});

test("without any duration, there is no median", () => {
  expect(computeMedianMs({ created: 1 })).toBeUndefined();
});
