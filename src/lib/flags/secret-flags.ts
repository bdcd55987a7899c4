/** The ways to give a signed token's secret apart from its join URL, which are the same in every command. Pure. */
import { text } from "./flags.ts";

/** It has no flag, because other users can read a command line. */
export const SECRET_VARIABLE = "QUORATE_SECRET";

/** `readJoinUrl(url, secretFrom(values.secretFile))` applies it. */
export const SECRET_FLAGS = {
  "secret-file": text(`file with the join URL's secret, which can also be in ${SECRET_VARIABLE}`, "", "FILE"),
};
