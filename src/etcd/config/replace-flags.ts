/** The flags that `quorate join` shares with `quorate node`. Pure. */
import { boolean, duration, type Flag } from "#lib/flags/flags.ts";

const WEEK_MS = 7 * 86_400_000;

/** The value is in milliseconds, from one second to one week. */
export const REPLACE_AFTER_FLAG: Flag<number> = {
  ...duration("how long a member must be silent before it is replaced", "5m", 1000, WEEK_MS),
  // As a Go duration, a configuration file would give it in nanoseconds and bypass the minimum.
  type: "string",
};

export const JOIN_ONLY_FLAG = boolean("never found a cluster, only join a running one; needs a join URL");

export const REJOIN_FLAG = boolean(
  "move damaged, foreign or removed members' data aside, and join as a new member; needs a join URL",
);
