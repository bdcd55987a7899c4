/** Lets a node read `QUORATE_` variables for the flags that it shares with `quorate join`. Pure. */

import { QUORATE_PREFIX, toVariableName } from "#lib/flags/flags.ts";
import { type Environment, type GivenFlags, QUORATE_DIALECT, withVariables } from "#lib/flags/parse.ts";
import { AGENT_FLAG_NAMES } from "./agent-only.ts";
import type { LogNote } from "./etcd-dialect.ts";
import { NODE_FLAGS } from "./node-flags.ts";

/** The flags that etcd lacks. */
export const OWN_FLAGS = Object.fromEntries(
  Object.entries(NODE_FLAGS).filter(([, { support }]) => support === "extension"),
);

/**
 * Variables that a node ignores. A shell may export them for other commands, so they must not make a node join a
 * cluster.
 */
export const AGENT_VARIABLES: ReadonlySet<string> = new Set(
  [
    ...AGENT_FLAG_NAMES,
    "discovery",
    "discovery-fallback",
    "discovery-cacert",
    "discovery-cert",
    "discovery-key",
    "dry-run",
    "watchdog",
    "exit-to-restart",
    "maintenance-window",
    "revoked",
    "tls-san",
  ].map((name) => toVariableName(name, QUORATE_PREFIX)),
);

/** Adds the `QUORATE_` variables of OWN_FLAGS, unless `given` has the flag. @throws UsageError for an invalid value. */
export function withQuorateVariables(
  given: GivenFlags,
  environment: Environment,
  log: (note: LogNote) => void,
): GivenFlags {
  for (const [variable, text] of Object.entries(environment))
    if (text && AGENT_VARIABLES.has(variable))
      log({ level: "warn", msg: "a node ignores this variable of `quorate join`", fields: { variable } });
  return withVariables(OWN_FLAGS, given, environment, QUORATE_DIALECT);
}
