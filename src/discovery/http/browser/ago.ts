/** Formats a duration for people. Pure. */
import { plural } from "../../../lib/plural.ts";

const UNITS = [
  ["day", 86_400_000],
  ["hour", 3_600_000],
  ["minute", 60_000],
] as const;

/** Examples: `2 days`, `4 minutes`, `less than a minute`. */
export function spanText(ms: number): string {
  for (const [unit, length] of UNITS) {
    const count = Math.floor(ms / length);
    if (count > 0) return plural(count, unit);
  }
  return "less than a minute";
}
