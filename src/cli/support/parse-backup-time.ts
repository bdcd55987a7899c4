/** Reads the time that selects a backup. */
import { UsageError } from "#lib/errors.ts";
import { printNote } from "./command.ts";

/** RFC 3339 §5.6, with optional seconds. The zone is required, because a guess could be hours off. */
const TIME = /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d)$/;
/** A time that is less far ahead may come from a machine whose clock differs a little from ours. */
const CLOCK_TOLERANCE_MS = 60_000;

/**
 * Parses a flag's value into milliseconds since 1970, or "latest". A time in the future is usually a local time with a
 * Z after it. It only gets a warning, because a wrong clock on this computer must not prevent a restore.
 * @throws UsageError
 */
export function parseBackupTimeFlag(flag: string, given: string): number | "latest" {
  if (given === "latest") return given;
  const time = parseTime(flag, given);
  if (time > Date.now() + CLOCK_TOLERANCE_MS)
    printNote(
      `warning: ${flag} ${given} is in the future, so it may select a backup from after the mistake; check the time zone (Z means UTC), or copy a time from \`quorate backup list\``,
    );
  return time;
}

function parseTime(flag: string, given: string): number {
  const day = TIME.exec(given)?.[1];
  const time = Date.parse(given.replace(" ", "T"));
  // Check the day, because Date would silently turn 30 February into a day in March.
  if (day !== undefined && time >= 0 && new Date(day).toISOString().startsWith(day)) return time;
  throw new UsageError(given === "" ? `${flag} is missing` : `invalid ${flag} ${JSON.stringify(given)}`, {
    advice: "set it to latest, or to a time with its zone, such as 2026-01-31T08:00:00Z",
  });
}
