/** The results of a run and their formatting. */
import type { Measured, Sample } from "./rounds.ts";

export type Better = "more" | "less";

export interface Line {
  readonly server: string;
  readonly sample: Sample;
}

/** One measurement. The first line is quorate's. */
export interface Comparison {
  readonly title: string;
  readonly unit: string;
  readonly better: Better;
  readonly lines: readonly Line[];
}

/** Several figures for each row. All rows have the same keys, which are the column headings. */
export interface Table {
  readonly title: string;
  readonly rows: readonly Row[];
}

export type Row = Readonly<Record<string, string | number>>;

/** Wall time per operation, CPU time per second at rest, or resident memory. */
export type Unit = "ms" | "ms/s" | "MiB";

/** A contender's medians, or the reason why it has none. */
export type Outcome =
  | { readonly type: "measured"; readonly cost: Measured }
  | { readonly type: "absent" | "failed"; readonly reason: string };

/** One row of `breadth` beside one peer. */
export interface Ratio {
  readonly title: string;
  readonly unit: Unit;
  /** The highest ratio that we aim for. For memory, it is the most MiB instead. */
  readonly aim: number | undefined;
  readonly peerName: string;
  readonly ours: Outcome;
  readonly peer: Outcome;
  readonly baseline: Outcome | undefined;
}

export interface Report {
  readonly comparisons: readonly Comparison[];
  readonly tables?: readonly Table[];
  /** The rows of `breadth`, whose groups share one table. */
  readonly ratios?: readonly Ratio[];
  /** The comparisons that were skipped, each with its reason. */
  readonly missing: readonly string[];
}

/** Ends the name of the checkout of `--baseline`. */
export const BASELINE_SUFFIX = " (baseline)";

export const isBaseline = (name: string): boolean => name.endsWith(BASELINE_SUFFIX);

/** Returns quorate's advantage: 2 means twice the rate or half the time. */
export function computeRatio(ours: number, peer: number, better: Better): number {
  return better === "more" ? ours / peer : peer / ours;
}

/** Formats a number with thousands separators, and with decimals below 100. */
export function formatNumber(value: number): string {
  if (value >= 100) return Math.round(value).toLocaleString("en-US");
  return value.toFixed(value >= 10 ? 1 : 2);
}

const LATENCIES = ["p50", "p99"] as const;

function withUnit(value: number | undefined, unit: string): string {
  return value === undefined ? "" : `${formatNumber(value)} ${unit}`;
}

/** Formats a table with one row per server. */
export function formatComparison({ title, unit, better, lines }: Comparison): string {
  const ours = lines[0]?.sample.median ?? Number.NaN;
  const latencies = lines.some(({ sample }) => sample.p50Ms !== undefined) ? LATENCIES : [];
  const rows = lines.map(({ server, sample }, at) => {
    const ratio = computeRatio(ours, sample.median, better);
    return [
      server,
      formatNumber(sample.median),
      `${formatNumber(sample.low)}..${formatNumber(sample.high)}`,
      withUnit(sample.cpuMicros, "µs"),
      ...latencies.map((name) => withUnit(sample[`${name}Ms`], "ms")),
      at === 0 ? "" : `${ratio.toFixed(2)}x`,
    ];
  });
  const header = ["", unit, "rounds", "CPU/answer", ...latencies, "ours is"];
  const isText = (at: number): boolean => at === 0;
  return [`${title} (${better} is better)`, ...align([header, ...rows], isText)].join("\n");
}

export function formatTable({ title, rows }: Table): string {
  const [first = {}] = rows;
  const cells = rows.map((row) =>
    Object.values(row).map((cell) => (typeof cell === "number" ? formatNumber(cell) : cell)),
  );
  const isText = (at: number): boolean => typeof Object.values(first)[at] === "string";
  return [title, ...align([Object.keys(first), ...cells], isText)].join("\n");
}

/** Aligns columns of text to the left and all others to the right. */
export function align(rows: readonly (readonly string[])[], isText: (column: number) => boolean): string[] {
  const getColumnWidth = (at: number): number => Math.max(...rows.map((row) => row[at]?.length ?? 0));
  return rows.map((row) =>
    row
      .map((cell, at) => (isText(at) ? cell.padEnd(getColumnWidth(at)) : cell.padStart(getColumnWidth(at))))
      .join("  ")
      .trimEnd(),
  );
}
