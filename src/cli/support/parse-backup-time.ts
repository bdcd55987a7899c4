/** Reads the time that selects a backup. Pure. */
import { UsageError } from "#lib/errors.ts";

/** RFC 3339 §5.6, with optional seconds. The zone is required, because a guess could be hours off. */
const TIME = /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d)$/;

/** Parses a flag's value into milliseconds since 1970, or "latest". @throws UsageError */
export function parseBackupTimeFlag(flag: string, given: string): number | "latest" {
  if (given === "latest") return given;
  const day = TIME.exec(given)?.[1];
  const time = Date.parse(given.replace(" ", "T"));
  // Check the day, because Date would silently turn 30 February into a day in March.
  if (day !== undefined && time >= 0 && new Date(day).toISOString().startsWith(day)) return time;
  throw new UsageError(given === "" ? `${flag} is missing` : `invalid ${flag} ${JSON.stringify(given)}`, {
    advice: "set it to latest, or to a time with its zone, such as 2026-01-31T08:00:00Z",
  });
}
