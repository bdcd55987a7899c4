/** Rounds a duration for people to read. Pure. */
import { plural } from "../plural.ts";

const SECOND = { ms: 1000, long: "second", short: "s", narrow: "s" };
/** The longest comes first. */
export const TIME_UNITS = [
  { ms: 86_400_000, long: "day", short: "days", narrow: "d" },
  { ms: 3_600_000, long: "hour", short: "h", narrow: "h" },
  { ms: 60_000, long: "minute", short: "min", narrow: "m" },
  SECOND,
] as const;

/**
 * Uses the longest unit that fits twice.
 * @param style `long` gives `3 minutes` for a sentence, `short` gives `2.5 min` for a chart, and `narrow` gives `3m` for a table.
 */
export function formatRoughDuration(ms: number, style: "long" | "short" | "narrow" = "long"): string {
  const unit = TIME_UNITS.find((each) => ms >= 2 * each.ms) ?? SECOND;
  const count = Math.max(0, ms / unit.ms);
  if (style === "short") return `${Number(count.toFixed(count < 10 ? 1 : 0))} ${unit.short}`;
  return style === "long" ? plural(Math.round(count), unit.long) : `${Math.round(count)}${unit.narrow}`;
}
