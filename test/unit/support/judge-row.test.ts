import { expect, test } from "vitest";
import { must } from "#lib/assert.ts";
import { judgeRow, type Verdict } from "#test/rigs/attacks/judge-row.ts";
import type { Row } from "#test/rigs/attacks/rows.ts";

const QUIET = { medianMs: 2, worstMs: 10, failures: [] };
const HARMLESS: Row = {
  quiet: QUIET,
  attacked: QUIET,
  hadElection: false,
  hasEnded: false,
  peakBytes: 499e6,
  cpuShare: 0.5,
};
const GROSS = { attacked: { ...QUIET, worstMs: 2011 } };

/** Judges a row that must be measured exactly as often as it has runs. */
async function judge(...runs: Partial<Row>[]): Promise<Omit<Verdict, "row">> {
  const measure = (): Promise<Row> =>
    Promise.resolve({ ...HARMLESS, ...must(runs.shift(), () => "one run too many") });
  const { faults, delays } = await judgeRow(measure);
  expect(runs).toEqual([]);
  return { faults, delays };
}

test.for<[string, Partial<Row>]>([
  ["1 lost (reset)", { attacked: { ...QUIET, failures: ["reset"] } }],
  ["a process ended", { hasEnded: true }],
  ["election", { hadElection: true }],
  ["memory", { peakBytes: 500e6 }],
  ["the flood missed its handler", { tally: new Map([[404, 1]]) }],
])("an attack fails without a second chance for: %s", async ([fault, harm]) => {
  expect((await judge(harm)).faults).toEqual([fault]);
  expect((await judge({ ...GROSS, ...harm })).faults).toEqual([fault]);
  expect((await judge(GROSS, harm)).faults).toEqual([fault]);
});

test("an attack's moderate delay is reported, and does not fail it", async () => {
  expect(await judge({})).toEqual({ faults: [], delays: [] });
  const attacked = { ...QUIET, medianMs: 120, worstMs: 2010 };
  expect(await judge({ attacked })).toEqual({ faults: [], delays: ["median", "worst"] });
});

test("an attack's gross delay only fails it if it occurs three times in a row", async () => {
  expect(await judge(GROSS, GROSS, {})).toEqual({ faults: [], delays: ["gross in 2 of 3 runs"] });
  const slowMedian = { attacked: { ...QUIET, medianMs: 121 } };
  expect((await judge(GROSS, slowMedian, GROSS)).faults).toEqual(["a gross delay in all 3 runs"]);
});
