/** Reads the flags that say to which moment or revision a command goes back. */
import type { RestoreTarget } from "#agent/rules/recovery/recovery-request.ts";
import { printNote } from "#cli/support/command.ts";
import { UsageError } from "#lib/errors.ts";
import { duration } from "#lib/flags/flags.ts";

/**
 * RFC 3339 §5.6, with optional seconds, and also with zones such as `UTC` and `+0100 CET`. The zone is required,
 * because a guess could be hours off.
 */
const TIME =
  /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(?:Z|UTC|GMT|([+-]\d\d)(?::?(\d\d))?(?: [A-Z]+)?)$/;
/** A unit that is spelled out. Its first letter is its short form. */
const UNIT_WORD = / *(sec|second|min|minute|hour|day)s?\b */g;
/** A time that is less far ahead may come from a machine whose clock differs a little from ours. */
const CLOCK_TOLERANCE_MS = 60_000;

const AGE = duration("", "1s", 0, 3650 * 86_400_000);

/**
 * Reads a command's flag for a time, and its `--revision`. A time in the future is usually a local time with a Z after
 * it. It only gets a warning, because a wrong clock on this computer must not prevent a restore.
 * @param revision 0 if it is not set.
 * @throws UsageError
 */
export function parseTarget(flag: string, given: string, revision: number): RestoreTarget {
  if (revision !== 0) {
    if (given === "" || given === "latest") return { time: "latest", revision };
    throw new UsageError(`${flag} ${given} and --revision cannot be used together`, {
      advice: "give either the time or the revision",
    });
  }
  if (given === "latest") return { time: given };
  const time = parseAge(given) ?? parseTime(flag, given);
  if (time > Date.now() + CLOCK_TOLERANCE_MS)
    printNote(
      `warning: ${flag} ${given} is in the future, so it may include the mistake; check the time zone (Z means UTC), or copy a time from \`quorate backup list\``,
    );
  return { time };
}

/** Parses a time such as `10m ago` or `10 minutes ago`, and rounds it down to a second. Returns undefined for anything else. */
function parseAge(given: string): number | undefined {
  const age = /^(.*\S) +ago$/.exec(given)?.[1]?.replaceAll(UNIT_WORD, (_, unit: string) => unit.charAt(0));
  try {
    return age === undefined ? undefined : Math.floor((Date.now() - AGE.parse(age)) / 1000) * 1000;
  } catch {
    return undefined;
  }
}

function parseTime(flag: string, given: string): number {
  const [, day, clock, offsetHours = "+00", offsetMinutes = "00"] = TIME.exec(given) ?? [];
  const time = Date.parse(`${day}T${clock}${offsetHours}:${offsetMinutes}`);
  // Check the day, because Date would silently turn 30 February into a day in March.
  if (day !== undefined && time >= 0 && new Date(day).toISOString().startsWith(day)) return time;
  throw new UsageError(given === "" ? `${flag} is missing` : `invalid ${flag} ${JSON.stringify(given)}`, {
    advice:
      "set it to an age, such as '10m ago', to a time with its zone, such as 2026-01-31T08:00:00Z, or to latest",
  });
}
