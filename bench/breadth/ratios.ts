/** The one table of `breadth`. Pure. */
import { align, formatNumber, type Outcome, type Ratio, type Unit } from "../report.ts";

const TITLE =
  "quorate's cost divided by its peer's, worst first: above 1 is worse. `ratio` is for wall time, unless `ours` has another unit, " +
  "and `CPU` is for CPU time. `aim` is the highest ratio that we accept.";

export function hasFailed({ ours, peer, baseline }: Ratio): boolean {
  return [ours, peer, baseline].some((outcome) => outcome?.type === "failed");
}

/** Formats the table. Rows that lack a figure come first, so that nobody overlooks them, and those whose peer costs nothing last. */
export function formatRatios(ratios: readonly Ratio[]): string {
  const hasBaseline = ratios.some(({ baseline }) => baseline !== undefined);
  const rank = ({ ours, peer }: Ratio): number =>
    ours.type === "measured" && peer.type === "measured"
      ? (divide(ours, peer, "value") ?? 0)
      : Number.MAX_VALUE;
  const rows = ratios
    .toSorted((a, b) => rank(b) - rank(a))
    .map((ratio) => [
      ratio.title,
      ratio.peerName,
      ...formatPair(ratio.ours, ratio.peer),
      formatAim(ratio),
      ...(hasBaseline ? formatPair(ratio.baseline, ratio.peer) : []),
      formatCost(ratio.ours, ratio.unit),
      formatCost(ratio.peer, ratio.unit),
    ]);
  const header = [
    "row",
    "peer",
    "ratio",
    "CPU",
    "aim",
    ...(hasBaseline ? ["baseline", "its CPU"] : []),
    "ours",
    "peer's",
  ];
  return [TITLE, ...align([header, ...rows], (column) => column < 2)].join("\n");
}

function divide(ours: Outcome | undefined, peer: Outcome, figure: "value" | "cpuMicros"): number | undefined {
  if (ours?.type !== "measured" || peer.type !== "measured") return undefined;
  const dividend = ours.cost[figure];
  const divisor = peer.cost[figure];
  return dividend === undefined || divisor === undefined || divisor === 0 ? undefined : dividend / divisor;
}

function formatPair(ours: Outcome | undefined, peer: Outcome): string[] {
  if (ours !== undefined && ours.type !== "measured") return [ours.type, ""];
  const ratios = [divide(ours, peer, "value"), divide(ours, peer, "cpuMicros")];
  return ratios.map((ratio) => (ratio === undefined ? "" : formatNumber(ratio)));
}

function formatAim({ aim, unit, ours, peer }: Ratio): string {
  if (aim === undefined) return "";
  const cost = ours.type === "measured" ? ours.cost.value : undefined;
  const reached = unit === "MiB" ? cost : divide(ours, peer, "value");
  const text = unit === "MiB" ? `${aim} MiB` : String(aim);
  return reached !== undefined && reached > aim ? `missed ${text}` : text;
}

function formatCost(outcome: Outcome, unit: Unit): string {
  if (outcome.type !== "measured") return outcome.type;
  const { value } = outcome.cost;
  return unit === "ms" && value < 1 ? `${formatNumber(value * 1000)} µs` : `${formatNumber(value)} ${unit}`;
}
