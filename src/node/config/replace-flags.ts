/** The flags that `quorate join` shares with `quorate node --discovery-replace`. Pure. */
import { duration, type Flag, text } from "#lib/flags/flags.ts";

const WEEK_MS = 7 * 86_400_000;

export const REPLACE_AFTER_FLAG: Flag<number> = {
  ...duration("how long a member must be silent before it is replaced", "5m", 1000, WEEK_MS),
  // As a Go duration, a configuration file would give it in nanoseconds and bypass the minimum.
  type: "string",
};

export const CLUSTER_ID_FLAG: Flag<string> = {
  ...text("ID of the cluster to join, if a restore from a snapshot has changed it", "", "HEX"),
  parse(given) {
    if (/^[\da-f]{0,16}$/i.test(given)) return given;
    throw new Error("expected up to 16 hexadecimal digits");
  },
};
