import { expect, test } from "vitest";
import { drawChart } from "#bench/chart.ts";
import { drawOverview } from "#bench/overview.ts";
import type { Better, Comparison } from "#bench/report.ts";
import { summarizeRounds } from "#bench/rounds.ts";

function comparison(title: string, better: Better, ours: number, peer: number): Comparison {
  const line = (server: string, value: number) => ({ server, sample: summarizeRounds([{ value }]) });
  return { title, unit: "ms", better, lines: [line("quorate", ours), line("etcd", peer)] };
}

const findBars = (svg: string): string[] =>
  Array.from(
    svg.matchAll(/<rect class="(ahead|behind)".* width="(\d+)"/g),
    ([, side, width]) => `${side} ${width}`,
  );

test("a chart draws a loss as long as an equal win, and keeps an extreme ratio inside the axis", () => {
  const svg = drawChart("Puts", "today", [
    comparison("won", "more", 2, 1),
    comparison("lost", "less", 2, 1),
    comparison("extreme", "more", 1000, 1),
  ]);
  expect(findBars(svg)).toEqual(["ahead 32", "behind 32", "ahead 96"]);
  expect(svg).toContain(">0.50x<");
  expect(svg).toContain(">1000x<");
});

test("a chart escapes its titles, and has no invalid number if both figures are zero", () => {
  const svg = drawChart("a < b", "", [comparison("R&D", "less", 0, 0)]);
  expect(svg).toContain("a &lt; b");
  expect(svg).toContain("R&amp;D");
  expect(svg).not.toContain("NaN");
});

test.for([
  [90, 30, "3.0× more memory"],
  [30, 90, "3.0× less memory"],
] as const)("the overview describes a memory of %d against %d as %s", ([ours, peer, verdict]) => {
  const row = {
    label: "Memory",
    detail: "idle",
    rival: "etcd",
    verdicts: ["less memory", "more memory"] as const,
    comparison: comparison("memory", "less", ours, peer),
  };
  expect(drawOverview([{ heading: "The node", rows: [row] }], "today")).toContain(`>${verdict}<`);
});
