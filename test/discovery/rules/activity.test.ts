import { expect, test } from "vitest";
import {
  addCounts,
  addUptime,
  bucketsOf,
  HOUR_MS,
  joinIntervals,
  parseHour,
  parseUptime,
} from "#discovery/rules/activity.ts";
import { runToEnd } from "#lib/limits/steps.ts";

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
  const buckets = runToEnd(bucketsOf({ hours, since: 18 * HOUR_MS, outages, now: 23 * HOUR_MS }, "day"));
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
