import { describe, expect, test } from "vitest";
import { computeRatio, formatComparison, formatNumber, formatTable } from "#bench/report.ts";
import { alternate, computeMedian, computeQuantile, summarizeRounds } from "#bench/rounds.ts";

describe("benchmark rounds", () => {
  test("alternate between the contenders, so that noise affects them equally", async () => {
    const order: string[] = [];
    const measured = await alternate(["ours", "peer"], 2, (name, round) => {
      order.push(`${name} ${round}`);
      return Promise.resolve(order.length);
    });
    expect(order).toEqual(["ours 0", "peer 0", "ours 1", "peer 1"]);
    expect(measured).toEqual([
      [1, 3],
      [2, 4],
    ]);
  });

  test("are summarized by their median, minimum and maximum", () => {
    const sample = summarizeRounds([{ value: 9, cpuMicros: 3 }, { value: 1, cpuMicros: 5 }, { value: 4 }]);
    expect(sample).toEqual({ median: 4, low: 1, high: 9, cpuMicros: 4 });
    expect(computeMedian([1, 2, 3, 10])).toBe(2.5);
    expect(computeQuantile([5, 1, 4, 2, 3], 0.99)).toBe(5);
  });
});

describe("the benchmark report", () => {
  test("gives a ratio above one when quorate is better, whether more or less is better", () => {
    expect(computeRatio(200, 100, "more")).toBe(2);
    expect(computeRatio(100, 200, "less")).toBe(2);
  });

  test("formats numbers with separators, and with more decimals the smaller they are", () => {
    expect([26_904, 123.4, 12.34, 0.294].map(formatNumber)).toEqual(["26,904", "123", "12.3", "0.29"]);
  });

  test("aligns text to the left and numbers to the right in a table", () => {
    const rows = [
      { store: "SQLite", tokens: 1000 },
      { store: "etcd", tokens: 1_000_000 },
    ];
    expect(formatTable({ title: "growth", rows }).split("\n")).toEqual([
      "growth",
      "store      tokens",
      "SQLite      1,000",
      "etcd    1,000,000",
    ]);
  });

  test("has p50 and p99 columns when latencies were measured", () => {
    const sample = summarizeRounds([{ value: 1000, p50Ms: 0.5, p99Ms: 12 }]);
    const text = formatComparison({
      title: "put",
      unit: "/s",
      better: "more",
      lines: [{ server: "quorate", sample }],
    });
    expect(text).toMatch(/p50 +p99 +ours is\nquorate .* 0\.50 ms +12\.0 ms$/);
  });

  test("shows each peer, and the ratio to it", () => {
    const sample = (value: number) => summarizeRounds([{ value, cpuMicros: 1e6 / value }]);
    const text = formatComparison({
      title: "/new",
      unit: "tokens/s",
      better: "more",
      lines: [
        { server: "quorate", sample: sample(1000) },
        { server: "slow", sample: sample(100) },
        { server: "fast", sample: sample(800) },
        { server: "yardstick", sample: sample(2000) },
      ],
    });
    expect(text.split("\n").map((line) => line.replaceAll(/ {2,}/g, "  "))).toEqual([
      "/new (more is better)",
      "  tokens/s  rounds  CPU/answer  ours is",
      "quorate  1,000  1,000..1,000  1,000 µs",
      "slow  100  100..100  10,000 µs  10.00x",
      "fast  800  800..800  1,250 µs  1.25x",
      "yardstick  2,000  2,000..2,000  500 µs  0.50x",
    ]);
  });
});
