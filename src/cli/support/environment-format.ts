/** Writes variables in the forms that shells, systemd, containers and etcd's own flags take. */

import { RefusedError } from "#lib/errors.ts";
import { truncate } from "#lib/truncate.ts";

/** The values of `--format`. `formatEnvironment` describes each. */
export const FORMATS = ["env", "export", "flags", "json"] as const;
export type Format = (typeof FORMATS)[number];

/**
 * Formats variables as one of:
 * - `env`: `NAME=value` lines, for `env`, systemd's EnvironmentFile and `docker --env-file`
 * - `export`: `export NAME=value` lines, for `eval`
 * - `flags`: `--name=value` lines, for etcd's command line
 * - `json`: one object
 * @param variables Named as in etcd, for example `ETCD_INITIAL_CLUSTER`.
 * @throws RefusedError value_malformed.
 */
export function formatEnvironment(variables: Readonly<Record<string, string>>, format: Format): string {
  if (format === "json") return `${JSON.stringify(variables, null, 2)}\n`;
  return Object.entries(variables)
    .map(([name, value]) => {
      if (format !== "export") assertNoWhiteSpace(name, value);
      if (format === "flags") return `${toFlagName(name)}=${quote(value)}\n`;
      return `${format === "export" ? "export " : ""}${name}=${quote(value)}\n`;
    })
    .join("");
}

/**
 * Throws if the value has white space. A shell splits the output of `$(…)` at white space even if we quote it, so `env`
 * would run the second word of another member's name as a command.
 */
function assertNoWhiteSpace(name: string, value: string): void {
  const part = value.split(",").find((each) => /\s/.test(each));
  if (part === undefined) return;
  throw new RefusedError(
    "value_malformed",
    `${name} has white space in ${JSON.stringify(truncate(part, 80))}, which a shell could run as a command`,
    { advice: "if you trust that member, use --format export or json" },
  );
}

/**
 * Quotes a value only if necessary, because `env $(…)` and `docker --env-file` treat quotes as part of it. Shells and
 * systemd.exec(5) read double quotes in the same way.
 */
function quote(value: string): string {
  if (/^[A-Za-z0-9_@%+=:,./[\]-]+$/.test(value)) return value;
  return `"${value.replaceAll(/["\\$`]/g, "\\$&")}"`;
}

/** Maps `ETCD_INITIAL_CLUSTER` to `--initial-cluster`. */
function toFlagName(variable: string): string {
  return `--${variable
    .replace(/^ETCD_/, "")
    .toLowerCase()
    .replaceAll("_", "-")}`;
}
