import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { type Contender, Group, lazily } from "#bench/breadth/group.ts";
import { formatRatios, hasFailed } from "#bench/breadth/ratios.ts";
import type { Outcome, Ratio } from "#bench/report.ts";
import type { Run } from "#bench/run.ts";
import { EnvironmentError } from "#lib/errors.ts";

const measured = (value: number, cpuMicros?: number): Outcome => ({
  type: "measured",
  cost: { value, ...(cpuMicros !== undefined && { cpuMicros }) },
});

describe("a group of the breadth benchmark", () => {
  beforeEach(() => {
    const progress = vi.spyOn(process.stderr, "write").mockReturnValue(true);
    return () => progress.mockRestore();
  });

  /** A contender's target gives the cost of its next round. */
  type Target = () => Promise<number>;

  const createGroup = (rows = ""): Group =>
    new Group({ seconds: 600, rounds: 3, rows: new RegExp(rows) } as Run, "dns");
  const measure = async (target: Target) => ({ value: await target() });

  function createContender(
    role: Contender<Target>["role"],
    name: string,
    ...costs: (number | Error)[]
  ): Contender<Target> {
    const target: Target = () => {
      const cost = (costs.length > 1 ? costs.shift() : costs[0]) ?? Number.NaN;
      return cost instanceof Error ? Promise.reject(cost) : Promise.resolve(cost);
    };
    return { role, name, start: lazily(() => Promise.resolve(target)) };
  }

  test("reports the medians without the warm-up, and gives the aim to the first peer only", async () => {
    const group = createGroup();
    const contenders = [
      createContender("ours", "quorate", 1000, 9, 4, 5),
      createContender("baseline", "old", 8),
      createContender("peer", "Knot", 2),
      createContender("peer", "BIND", 3),
    ];
    await group.compare({ title: "SRV", aim: 2 }, contenders, measure);
    const shared = { title: "dns: SRV", unit: "ms", ours: measured(5), baseline: measured(8) };
    expect(group.report.ratios).toEqual([
      { ...shared, aim: 2, peerName: "Knot", peer: measured(2) },
      { ...shared, aim: undefined, peerName: "BIND", peer: measured(3) },
    ]);
  });

  test("drops all figures of a contender that fails in one round, and goes on with the other rows", async () => {
    const group = createGroup();
    const contenders = [
      createContender("ours", "quorate", 1, 1, new Error("2 keys instead of 3"), 1),
      createContender("peer", "Knot", 2),
    ];
    for (const title of ["first", "second"]) await group.compare({ title }, contenders, measure);
    const { ratios = [], missing } = group.report;
    expect(ratios.map(({ ours, peer }) => [ours.type, peer.type])).toEqual([
      ["failed", "measured"],
      ["measured", "measured"],
    ]);
    expect(ratios.map(hasFailed)).toEqual([true, false]);
    expect(missing).toEqual(["dns: first, because quorate failed: 2 keys instead of 3"]);
  });

  test("names a peer that is not installed once, and does not count that as a failure", async () => {
    const group = createGroup();
    const start = () => Promise.reject(new EnvironmentError("program_missing", "knotd is not installed"));
    const contenders = [
      createContender("ours", "quorate", 1),
      { role: "peer", name: "Knot", start } as const,
    ];
    for (const title of ["first", "second"]) await group.compare({ title }, contenders, measure);
    expect(group.report.ratios?.map(hasFailed)).toEqual([false, false]);
    expect(group.report.missing).toEqual([
      "dns: first; dns: second, because Knot is absent: knotd is not installed",
    ]);
  });

  test("waits only once for a contender that hangs", async () => {
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    const group = createGroup();
    const hang = vi.fn<Target>(() => new Promise(() => undefined));
    const hanging = { role: "ours", name: "quorate", start: () => Promise.resolve(hang) } as const;
    for (const title of ["first", "second"]) {
      const row = group.compare({ title }, [hanging, createContender("peer", "Knot", 2)], measure);
      await Promise.all([row, vi.runAllTimersAsync()]);
    }
    expect(hang).toHaveBeenCalledOnce();
    expect(group.report.ratios?.map(({ ours }) => ours.type)).toEqual(["failed", "failed"]);
  });

  test("starts no server for a row that --rows leaves out", async () => {
    const group = createGroup("^dns: SRV$");
    const start = vi.fn<() => Promise<Target>>();
    const peer = createContender("peer", "Knot", 2);
    await group.compare({ title: "transfer" }, [{ role: "ours", name: "quorate", start }, peer], measure);
    await group.compare({ title: "SRV" }, [createContender("ours", "quorate", 1), peer], measure);
    expect(start).not.toHaveBeenCalled();
    expect(group.report.ratios?.map(({ title }) => title)).toEqual(["dns: SRV"]);
  });
});

describe("the table of the breadth benchmark", () => {
  const row = {
    unit: "ms",
    aim: undefined,
    peerName: "etcd",
    peer: measured(2, 100),
    baseline: undefined,
  } as const;
  const format = (ratios: readonly Ratio[]): string[] =>
    formatRatios(ratios)
      .split("\n")
      .slice(1)
      .map((line) => line.replaceAll(/ {2,}/g, " | "));

  test("has the rows that lack a figure first, then the worst ratio, and marks the aims that are missed", () => {
    expect(
      format([
        { ...row, title: "idle", unit: "ms/s", ours: measured(2), peer: measured(0) },
        { ...row, title: "fast", aim: 1, ours: measured(0.5, 50) },
        { ...row, title: "slow", aim: 2, ours: measured(42, 1800) },
        { ...row, title: "memory", unit: "MiB", aim: 75, ours: measured(93), peer: measured(31) },
        { ...row, title: "broken", ours: { type: "failed", reason: "" } },
        { ...row, title: "alone", ours: measured(1), peer: { type: "absent", reason: "" } },
      ]),
    ).toEqual([
      "row | peer | ratio | CPU | aim | ours | peer's",
      "broken | etcd | failed | failed | 2.00 ms",
      "alone | etcd | 1.00 ms | absent",
      "slow | etcd | 21.0 | 18.0 | missed 2 | 42.0 ms | 2.00 ms",
      "memory | etcd | 3.00 | missed 75 MiB | 93.0 MiB | 31.0 MiB",
      "fast | etcd | 0.25 | 0.50 | 1 | 500 µs | 2.00 ms",
      "idle | etcd | 2.00 ms/s | 0.00 ms/s",
    ]);
  });

  test("divides the baseline's cost by the same peer's", () => {
    expect(
      format([{ ...row, title: "range", aim: 2, ours: measured(3, 200), baseline: measured(8, 700) }]),
    ).toEqual([
      "row | peer | ratio | CPU | aim | baseline | its CPU | ours | peer's",
      "range | etcd | 1.50 | 2.00 | 2 | 4.00 | 7.00 | 3.00 ms | 2.00 ms",
    ]);
  });
});
