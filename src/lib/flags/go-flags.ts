/**
 * etcd's command line and its variables, read as Go's `flag` package and etcd's `pkg/flags` do: a value is checked when
 * it is met, of a repeated flag the last one counts, a variable counts for a flag that is not given, and one that is
 * given twice (flag and variable) stops the start. Pure.
 */
import { messageOf, RefusedError, UsageError } from "../errors.ts";
import { type Flag, type FlagGroups, type FlagValues, suggestion, variableName } from "./flags.ts";

export const ETCD_PREFIX = "ETCD_";

/** A line for the log, which exists only when all is read. */
export interface Note {
  readonly level: "info" | "warn";
  readonly msg: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

/** Flags that were given, by name, with their values. */
export type Found = ReadonlyMap<string, unknown>;

/**
 * Reads the arguments up to `--`, the first that is no flag, or `--help`.
 * @returns "help", or each given flag's value.
 * @throws UsageError in Go's words; RefusedError not_a_flag for what is left over.
 */
export function parseCommandLine(groups: FlagGroups, argv: readonly string[]): Found | "help" {
  const flags = flagsOf(groups);
  const found = new Map<string, unknown>();
  for (let at = 0; at < argv.length; at++) {
    const argument = argv[at] ?? "";
    if (argument === "--") return nothingElse(found, argv[at + 1]);
    if (argument.length < 2 || !argument.startsWith("-")) return nothingElse(found, argument);
    const match = /^--?([^-=][^=]*)(?:=(.*))?$/s.exec(argument);
    if (match === null) throw new UsageError(`bad flag syntax: ${argument}`);
    const [, name = "", given] = match;
    const flag = flags.get(name);
    if (flag === undefined) {
      if (name === "help" || name === "h") return "help";
      throw new UsageError(`flag provided but not defined: -${name}${suggestion("--", name, flags.keys())}`);
    }
    let value = given;
    if (value === undefined && isSwitch(flag)) value = "true";
    if (value === undefined) {
      at++;
      value = argv[at];
      if (value === undefined) throw new UsageError(`flag needs an argument: -${name}`);
    }
    found.set(name, parse(flag, name, value));
  }
  return found;
}

function nothingElse(found: Found, rest: string | undefined): Found {
  if (rest !== undefined) {
    const hint =
      rest === "true" || rest === "false"
        ? `; a switch has its value as --NAME=${rest}`
        : "; flags begin with --";
    throw new RefusedError("not_a_flag", `'${rest}' is not a valid flag${hint}`);
  }
  return found;
}

/**
 * Adds the variables.
 * @throws RefusedError variable_bad, variable_shadowed, in etcd's words.
 */
export function withVariables(
  groups: FlagGroups,
  commandLine: Found,
  environment: Readonly<Record<string, string | undefined>>,
): { readonly found: Found; readonly notes: readonly Note[] } {
  const notes: Note[] = [];
  const note = (level: Note["level"], msg: string, fields: Note["fields"]): void => {
    notes.push({ level, msg, fields });
  };
  const version = environment["ETCD_VERSION"] ?? "";
  // A version in the environment is left over from some package; as a flag it would end the start.
  if (version !== "")
    note("warn", "cannot set special environment variable", { key: "ETCD_VERSION", value: version });

  const flags = flagsOf(groups);
  const found = new Map(commandLine);
  const variables = new Map([...flags.keys()].map((name) => [variableName(name, ETCD_PREFIX), name]));
  for (const [variable, name] of variables) {
    const text = environment[variable];
    if (text === undefined || variable === "ETCD_VERSION") continue;
    if (commandLine.has(name)) {
      throw new RefusedError(
        "variable_shadowed",
        "conflicting environment variable is shadowed by corresponding command-line flag (either unset environment " +
          `variable or disable flag)): ${variable}`,
      );
    }
    const flag = flags.get(name);
    if (text === "" || flag === undefined) continue;
    found.set(name, parse(flag, name, text, variable));
    note("info", "recognized and used environment variable", {
      "variable-name": variable,
      "variable-value": text,
    });
  }
  for (const [variable, text] of Object.entries(environment)) {
    if (!variable.startsWith(ETCD_PREFIX) || variables.has(variable) || text === undefined) continue;
    // Lets etcd run on processors that it does not support; here all do.
    if (variable === "ETCD_UNSUPPORTED_ARCH") continue;
    note("warn", "unrecognized environment variable", {
      "environment-variable": `${variable}=${text}`,
      hint: `it changes nothing${suggestion("", variable, variables.keys())}`,
    });
  }
  return { found, notes };
}

/** One value for each flag: the one that was found, or its default. Names become camelCase. */
export function valuesOf<G extends FlagGroups>(groups: G, found: Found): FlagValues<G> {
  const values = [...flagsOf(groups)].map(([name, flag]) => [
    name.replaceAll(/[-.]([a-z0-9])/g, (_match, letter: string) => letter.toUpperCase()),
    found.has(name) ? found.get(name) : flag.fallback,
  ]);
  return Object.fromEntries(values) as FlagValues<G>;
}

export function flagsOf<F extends Flag<unknown>>(
  groups: Readonly<Record<string, Readonly<Record<string, F>>>>,
): ReadonlyMap<string, F> {
  return new Map(Object.values(groups).flatMap((table) => Object.entries(table)));
}

function isSwitch(flag: Flag<unknown>): boolean {
  return flag.placeholder === "";
}

function parse(flag: Flag<unknown>, name: string, value: string, variable?: string): unknown {
  try {
    return flag.parse(value);
  } catch (error) {
    const why = messageOf(error);
    const quoted = JSON.stringify(value);
    if (variable !== undefined)
      throw new RefusedError("variable_bad", `invalid value ${quoted} for ${variable}: ${why}`, {
        cause: error,
      });
    const what =
      typeof flag.fallback === "boolean"
        ? `invalid boolean value ${quoted} for -${name}`
        : `invalid value ${quoted} for flag -${name}`;
    throw new UsageError(`${what}: ${why}`, { cause: error });
  }
}
