/**
 * Finds the environment variables that no command reads, which would otherwise be ignored silently. They cause only a
 * warning, because they may be a script's own. `misspelt-variables.ts` has the exception.
 */

import { SECRET_VARIABLES } from "#discovery-api/signed/secret-flags.ts";
import { formatProblem } from "#lib/errors.ts";
import { type FlagGroups, listFlagVariables, QUORATE_PREFIX } from "#lib/flags/flags.ts";
import type { Environment } from "#lib/flags/parse.ts";
import { suggestName } from "#lib/flags/suggest-name.ts";

/**
 * Matches the variables that Docker and Kubernetes set for a service, such as `QUORATE_SERVICE_HOST` and
 * `QUORATE_PORT_8087_TCP_ADDR` for one named "quorate". Source: kubernetes pkg/kubelet/envvars/envvars.go.
 */
export const SERVICE_LINK_VARIABLE =
  /_SERVICE_(?:HOST|PORT(?:_[A-Z0-9_]+)?)$|_PORT(?:_\d+_(?:TCP|UDP|SCTP)(?:_[A-Z]+)?)?$/;

/** A variable that no command reads. */
export interface UnknownVariable {
  readonly name: string;
  readonly warning: string;
}

/**
 * Returns the variables that start with `prefix` but set no flag.
 * @param tables The flags of all commands that may share the environment.
 */
export function findUnknownVariables(
  environment: Environment,
  tables: readonly FlagGroups[],
  prefix = QUORATE_PREFIX,
): readonly string[] {
  const known = listKnownVariables(tables, prefix);
  return Object.entries(environment)
    .filter(
      ([name, value = ""]) =>
        name.toUpperCase().startsWith(prefix) && value !== "" && !isServiceLink(name, value),
    )
    .map(([name]) => name)
    .filter((name) => !known.has(name) && !SECRET_VARIABLES.has(name));
}

/** A link's `NAME_PORT` is a URL, which tells it from a misspelt setting of a port. */
function isServiceLink(name: string, value: string): boolean {
  const isBarePort = name.endsWith("_PORT") && !/_SERVICE_PORT|_PORT_\d+_/.test(name);
  return isBarePort ? /^(?:tcp|udp|sctp):\/\//.test(value) : SERVICE_LINK_VARIABLE.test(name);
}

/** Returns the warning for an unknown variable. It suggests a known variable if one is spelt almost the same. */
export function describeUnknownVariable(
  name: string,
  tables: readonly FlagGroups[],
  prefix = QUORATE_PREFIX,
): string {
  return formatProblem({
    problem: `ignoring unknown variable ${name}`,
    advice: suggestName("", name.toUpperCase(), [...listKnownVariables(tables, prefix), ...SECRET_VARIABLES]),
  });
}

function listKnownVariables(tables: readonly FlagGroups[], prefix: string): ReadonlySet<string> {
  const flags = tables.flatMap((groups) => Object.values(groups)).flatMap((table) => Object.entries(table));
  return new Set(
    flags.flatMap(([name, flag]) =>
      listFlagVariables(name, flag, prefix).concat(flag.fallbackVariable ?? []),
    ),
  );
}

/** Install scripts, wrappers and images read these variables, so they are not misspelt settings. */
export const WRAPPER_VARIABLES =
  /^ETCD_(?:VER|OPTS|ARGS|USER|HOME|ENDPOINTS?|SSL_DIR|IMAGE\w*|ROOT_PASSWORD|ON_K8S|CLUSTER_DOMAIN|START_FROM_SNAPSHOT|DISASTER_RECOVERY)$/;
