/**
 * etcd's flag syntax and error texts, and its extra rules for positional arguments and variables. Pure.
 * Source: Go's `flag` package, etcd `pkg/flags`.
 */

import { unreachable } from "#lib/assert.ts";
import { formatProblem, getErrorMessage, RefusedError, UsageError } from "#lib/errors.ts";
import { type Flag, type FlagTable, listFlagVariables } from "#lib/flags/flags.ts";
import {
  type BadValue,
  type Dialect,
  type Environment,
  type FlagProblem,
  type GivenFlags,
  readCommandLine,
  withVariables,
} from "#lib/flags/parse.ts";
import { suggestName } from "#lib/flags/suggest-name.ts";
import { MSG } from "#lib/log/log-messages.ts";

export const ETCD_PREFIX = "ETCD_";

export const ETCD_DIALECT: Dialect = {
  variablePrefix: ETCD_PREFIX,
  flagPattern: /^-./s,
  isSequential: true,
  error: flagError,
};

/**
 * Whose rules the settings must meet. Those of `quorate` also allow three things that etcd has rejected since 3.4, but
 * that older guides use: host names in listen URLs, `--ca-file`, and a variable that repeats its flag.
 */
export type SettingRules = "etcd" | "quorate";

/** A log line for the caller to write once all settings have been read. */
export interface LogNote {
  readonly level: "info" | "warn";
  readonly msg: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

const USE_PROXY =
  "use `quorate node --proxy on --initial-cluster NAME=PEER_URL,… --listen-client-urls URL` with the members' peer ports, usually 2380, or --discovery-srv in place of the list (see `quorate docs reference/proxy`)";

/** The subcommands of the `etcd` program, with advice on what takes their place. */
export const PROXY_COMMANDS: ReadonlyMap<string, string> = new Map([
  ["gateway", USE_PROXY],
  [
    "grpc-proxy",
    `${USE_PROXY}; for caching or namespaces, keep \`etcd grpc-proxy\`, which works with quorate`,
  ],
]);

/**
 * Parses a command line as etcd does.
 * @throws UsageError for an invalid flag; RefusedError not_a_flag for a positional argument.
 */
export function readEtcdFlags(flags: FlagTable, argv: readonly string[]): GivenFlags | "help" {
  const { given, args, isHelp } = readCommandLine(flags, argv, ETCD_DIALECT);
  const [extra] = args;
  if (extra === undefined) return isHelp ? "help" : given;
  const isBoolean = extra === "true" || extra === "false";
  const hint = isBoolean ? `write a boolean flag as --NAME=${extra}` : "flags begin with --";
  throw new RefusedError("not_a_flag", `'${extra}' is not a valid flag`, {
    advice: PROXY_COMMANDS.get(extra) ?? hint,
  });
}

/**
 * Adds the settings from `ETCD_` variables to the flags from the command line.
 * @throws RefusedError variable_bad, or variable_shadowed if a variable conflicts with its flag.
 */
export function withEtcdVariables(
  flags: FlagTable,
  commandLine: GivenFlags,
  { ETCD_VERSION: version = "", ...environment }: Environment,
  rules: SettingRules,
): { readonly given: GivenFlags; readonly notes: readonly LogNote[] } {
  const notes: LogNote[] = [];
  const note = (level: LogNote["level"], msg: string, fields: LogNote["fields"]): void => {
    notes.push({ level, msg, fields });
  };
  // Packages and images set ETCD_VERSION. If it were read as --version, the node would exit at once.
  if (version !== "")
    note("warn", "cannot set special environment variable", { key: "ETCD_VERSION", value: version });

  const given = withVariables(flags, commandLine, environment, ETCD_DIALECT);
  const variables = new Map(
    Object.entries(flags).flatMap(([name, flag]) =>
      listFlagVariables(name, flag, ETCD_PREFIX).map((variable) => [variable, { name, flag }] as const),
    ),
  );
  for (const [variable, { name, flag }] of variables) {
    const text = environment[variable];
    if (text === undefined || !given.has(name)) continue;
    const isRepeated = rules === "quorate" && hasValue(flag, text, commandLine.get(name));
    if (commandLine.has(name) && !isRepeated) {
      throw new RefusedError(
        "variable_shadowed",
        "conflicting environment variable is shadowed by corresponding command-line flag (either unset environment " +
          `variable or disable flag)): ${variable}`,
      );
    }
    note("info", MSG.variableUsed, {
      "variable-name": variable,
      "variable-value": redactValue(variable, text),
    });
  }
  for (const [variable, text] of Object.entries(environment)) {
    if (!variable.startsWith(ETCD_PREFIX) || variables.has(variable) || text === undefined) continue;
    // etcd needs this variable on unsupported processors. quorate has no such check.
    if (variable === "ETCD_UNSUPPORTED_ARCH") continue;
    note("warn", "unrecognized environment variable", {
      "environment-variable": `${variable}=${redactValue(variable, text)}`,
      hint: formatProblem({
        problem: "the variable is ignored",
        advice: suggestName("", variable, variables.keys()),
      }),
    });
  }
  return { given, notes };
}

/** Compares parsed values, so that `1` equals `true`, and the order of URLs does not matter. */
function hasValue(flag: Flag<unknown>, text: string, value: unknown): boolean {
  try {
    return JSON.stringify(flag.parse(text)) === JSON.stringify(value);
  } catch {
    return false;
  }
}

const redactValue = (variable: string, text: string): string =>
  variable.includes("PASSWORD") ? "SECRET" : text;

function flagError(problem: FlagProblem): RefusedError {
  switch (problem.type) {
    case "badSyntax":
      return new UsageError(`bad flag syntax: ${problem.argument}`);
    case "unknownFlag":
      return new UsageError(`flag provided but not defined: -${problem.name}`, { advice: problem.hint });
    case "missingValue":
      return new UsageError(`flag needs an argument: -${problem.name}`);
    case "badValue":
      return valueError(problem);
    default:
      return unreachable(problem);
  }
}

function valueError({ name, flag, text, variable, cause }: BadValue): RefusedError {
  const value = JSON.stringify(text);
  const why = flag.type === "bool" || flag.type === "time.Duration" ? "parse error" : getErrorMessage(cause);
  if (variable !== undefined)
    return new RefusedError("variable_bad", `invalid value ${value} for ${variable}: ${why}`, { cause });
  const what = flag.type === "bool" ? `boolean value ${value} for` : `value ${value} for flag`;
  return new UsageError(`invalid ${what} -${name}: ${why}`, { cause });
}
