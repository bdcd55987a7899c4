/** Lets a node read the variables that `quorate join` has for the same flags. Pure. */
import { type Environment, type GivenFlags, QUORATE_DIALECT, withVariables } from "#lib/flags/parse.ts";
import type { LogNote } from "./etcd-dialect.ts";
import { NODE_FLAGS } from "./node-flags.ts";

/** The flags that etcd lacks. */
export const OWN_FLAGS = Object.fromEntries(
  Object.entries(NODE_FLAGS).filter(([, { support }]) => support === "extension"),
);

/** A shell may export these for other commands, so they must not make a node join a cluster. */
const OF_JOIN_ALONE = /^QUORATE_(?:DISCOVERY(?:_FALLBACK|_CACERT|_CERT|_KEY)?|DRY_RUN)$/;

/** Adds the `QUORATE_` variables of OWN_FLAGS, unless `given` has the flag. @throws UsageError for an invalid value. */
export function withQuorateVariables(
  given: GivenFlags,
  environment: Environment,
  log: (note: LogNote) => void,
): GivenFlags {
  for (const [variable, text] of Object.entries(environment))
    if (text && OF_JOIN_ALONE.test(variable))
      log({ level: "warn", msg: "a node ignores this variable of `quorate join`", fields: { variable } });
  return withVariables(OWN_FLAGS, given, environment, QUORATE_DIALECT);
}
