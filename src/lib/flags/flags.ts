/**
 * Declares flags and describes them for `--help`. Pure.
 *
 * Every command lists its flags in a table of `name: kind(help, default, …)`, which `parse.ts` reads. The kinds that
 * follow Go's rules for values are in `go-values.ts`.
 */
import { parseGoBool } from "../go/bool.ts";

export const QUORATE_PREFIX = "QUORATE_";

export type IntegerType = "int" | "int64" | "uint" | "uint32" | "uint64";

/** The names are Go's, because errors about etcd's configuration file print them. */
export type ValueType = "bool" | IntegerType | "time.Duration" | "string" | "[]string";

export interface Flag<T> {
  readonly type: ValueType;
  /** A description without a final period. */
  readonly help: string;
  /** The default value. */
  readonly fallback: T;
  /** The default as a user would type it. */
  readonly shown: string;
  /** The name of the value in `--help`, such as `FILE`. It is empty for a flag that needs no value. */
  readonly placeholder: string;
  /** @throws Error whose message says what is expected. */
  readonly parse: (text: string) => T;
  /** Joins the values of a repeated flag with commas, in every dialect. */
  readonly accumulates?: boolean;
  /** Set if the value is a shell command. `--name -- PROGRAM ARGUMENT…` then takes all remaining arguments, each quoted. */
  readonly isCommand?: boolean;
  /** A one-letter alias, for dialects that have them. */
  readonly short?: string;
  /** The names in earlier versions of etcdctl, newest first. They are never shown, but still work as flags and as variables. */
  readonly formerNames?: readonly string[];
  /**
   * A second name for the command line. Its environment variable is not read, because that variable configures another
   * command.
   */
  readonly alias?: string;
  /** Replaces the command's prefix, for a flag that shares another program's variable. */
  readonly variablePrefix?: string;
  /** Set if the variable of this name means something else in another command. */
  readonly hasNoVariable?: boolean;
  /** The variable of another flag, which also sets this one. Help only shows it if the flag's own text names it. */
  readonly fallbackVariable?: string;
  /** The values that completion offers. */
  readonly choices?: readonly string[];
  /** Keeps the flag out of completion. */
  readonly isHidden?: boolean;
  /** Makes an empty environment variable override the default. */
  readonly acceptsEmptyVariable?: boolean;
  /** Makes an empty variable an error, for a flag whose default would remove a protection or hide the data. */
  readonly rejectsEmptyVariable?: boolean;
  /** Set if an empty value on the command line has a meaning. By default, only a list may be empty there. */
  readonly acceptsEmpty?: boolean;
  /** Lets the value have outer white space and ` #`. It is the default for passwords and commands. */
  readonly isVerbatim?: boolean;
}

/** Flags by name, without dashes. */
export type FlagTable = Readonly<Record<string, Flag<unknown>>>;

/** Tables by heading, in the order in which `--help` prints them. */
export type FlagGroups = Readonly<Record<string, FlagTable>>;

type CamelCase<S extends string> = S extends `${infer Head}-${infer Tail}`
  ? `${Head}${Capitalize<CamelCase<Tail>>}`
  : S;

/** Maps `{ "max-size": Flag<number> }` to `{ maxSize: number }`. */
export type FlagValues<F> = {
  readonly [K in keyof F as CamelCase<K & string>]: F[K] extends Flag<infer V> ? V : never;
};

/** The intersection of the tables of all groups. */
export type MergedGroups<G> = { [K in keyof G]: (table: G[K]) => void }[keyof G] extends (
  table: infer All extends FlagTable,
) => void
  ? All
  : never;

/** Merges the groups into one table. */
export function mergeFlagGroups<G extends FlagGroups>(groups: G): MergedGroups<G> {
  return Object.assign({}, ...Object.values(groups)) as MergedGroups<G>;
}

/** Whether the flag is a switch, which never takes the next argument as its value. */
export function isSwitch(flag: Flag<unknown>): boolean {
  return flag.placeholder === "";
}

/** Maps `max-size` to `QUORATE_MAX_SIZE`. */
export function toVariableName(flag: string, prefix: string): string {
  return prefix + flag.toUpperCase().replaceAll("-", "_");
}

/** Returns the variables that set a flag, in order of precedence. */
export function listFlagVariables(name: string, flag: Flag<unknown>, prefix = QUORATE_PREFIX): string[] {
  const names = flag.hasNoVariable ? [] : [name, ...(flag.formerNames ?? [])];
  return names.map((each) => toVariableName(each, flag.variablePrefix ?? prefix));
}

// ---- kinds of flags

/** Sets `variablePrefix` for the flags that have none of their own. */
export function withVariablePrefix<F extends FlagTable>(variablePrefix: string, flags: F): F {
  return Object.fromEntries(
    Object.entries(flags).map(([name, flag]) => [name, { variablePrefix, ...flag }]),
  ) as F;
}

/**
 * Adds values for completion without enforcing them. It is for flags that etcd and etcdctl only validate after parsing.
 */
export function withChoices<T>(choices: readonly string[], flag: Flag<T>): Flag<T> {
  return { ...flag, choices };
}

/** Keeps the flag from being read from the environment. */
export function withoutVariable<T>(flag: Flag<T>): Flag<T> {
  return { ...flag, hasNoVariable: true };
}

export function withEmptyAccepted<T>(flag: Flag<T>): Flag<T> {
  return { ...flag, acceptsEmpty: true };
}

export function withEmptyVariableRejected<T>(flag: Flag<T>): Flag<T> {
  return { ...flag, rejectsEmptyVariable: true };
}

export function withShort<T>(short: string, flag: Flag<T>): Flag<T> {
  return { ...flag, short };
}

/** Adds a second name that works only on the command line. Use `withFormerName` if its variable must also work. */
export function withAlias<T>(alias: string, flag: Flag<T>): Flag<T> {
  return { ...flag, alias };
}

/** Keeps a flag that etcdctl has renamed working under its old name and variable. */
export function withFormerName<T>(formerName: string, flag: Flag<T>): Flag<T> {
  return { ...flag, formerNames: [formerName, ...(flag.formerNames ?? [])] };
}

export function text(help: string, fallback = "", placeholder = "TEXT"): Flag<string> {
  return { type: "string", help, fallback, shown: fallback, placeholder, parse: (given) => given };
}

/** A comma-separated list. Items are trimmed, empty ones are dropped, and `each` parses the others. */
export function list<T = string>(
  help: string,
  options: {
    fallback?: readonly string[];
    placeholder?: string;
    each?: (value: string) => T;
    acceptsEmpty?: boolean;
    acceptsEmptyVariable?: boolean;
  } = {},
): Flag<readonly T[]> {
  const {
    each = (value: string) => value as T,
    placeholder = "LIST",
    acceptsEmpty = true,
    acceptsEmptyVariable = false,
  } = options;
  const parse = (given: string): T[] =>
    given
      .split(",")
      .map((value) => value.trim())
      .filter((value) => value !== "")
      .map(each);
  const shown = (options.fallback ?? []).join(",");
  return {
    type: "[]string",
    help,
    fallback: parse(shown),
    shown,
    placeholder,
    parse,
    acceptsEmpty,
    acceptsEmptyVariable,
  };
}

/** A switch. After `=`, it accepts the spellings of Go's `strconv.ParseBool`. */
export function boolean(help: string, fallback = false): Flag<boolean> {
  const parse = (given: string): boolean => {
    const value = parseGoBool(given);
    if (value !== undefined) return value;
    throw new Error("expected true or false");
  };
  return { type: "bool", help, fallback, shown: String(fallback), placeholder: "", parse };
}

/** A whole number in `min..max`. */
export function integer(help: string, fallback: number, min: number, max: number): Flag<number> {
  const parse = (given: string): number => {
    const value = /^[+-]?\d{1,16}$/.test(given) ? Number(given) : Number.NaN;
    if (!(value >= min && value <= max)) throw new Error(`expected a whole number from ${min} to ${max}`);
    return value;
  };
  return { type: "int", help, fallback, shown: String(fallback), placeholder: "N", parse };
}

const DURATION_UNITS_MS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};

/** A duration such as `90s`, `1h30m` or `7d`, in milliseconds. Unlike Go's durations, it may use days. */
export function duration(help: string, fallback: string, minMs: number, maxMs: number): Flag<number> {
  const parse = (given: string): number => {
    const parts = [...given.matchAll(/(\d+(?:\.\d+)?)(ms|s|m|h|d)/g)];
    const whole = parts.map((part) => part[0]).join("");
    const total = parts.reduce(
      (sum, [, amount, unit]) => sum + Number(amount) * (DURATION_UNITS_MS[unit ?? ""] ?? 0),
      0,
    );
    if (whole !== given || given === "") throw new Error("expected a duration such as 90s, 5m, 12h or 7d");
    if (total < minMs || total > maxMs) {
      throw new Error(`expected a duration from ${formatDuration(minMs)} to ${formatDuration(maxMs)}`);
    }
    return total;
  };
  return { ...text(help, fallback, "DURATION"), type: "time.Duration", fallback: parse(fallback), parse };
}

/** Formats 5400000 as `1h30m`, without the zero units that `formatGoDuration` prints. */
export function formatDuration(ms: number): string {
  if (ms === 0) return "0s";
  let left = ms;
  let out = "";
  for (const unit of ["h", "m", "s", "ms"]) {
    const size = DURATION_UNITS_MS[unit] ?? 1;
    const amount = Math.floor(left / size);
    if (amount > 0) out += `${amount}${unit}`;
    left -= amount * size;
  }
  return out;
}

/**
 * A flag whose value is one of a few words.
 * @param describeInvalid Returns the start of the error message for an invalid value. The expected words follow it.
 */
export function choice<const T extends string>(
  help: string,
  options: readonly T[],
  fallback: T,
  describeInvalid: (given: string) => string = () => "",
): Flag<T> {
  const parse = (given: string): T => {
    const found = options.find((option) => option === given);
    if (found === undefined) throw new Error(`${describeInvalid(given)}expected ${options.join(" or ")}`);
    return found;
  };
  return { ...text(help, fallback, options.join("|")), fallback, choices: options, parse };
}

// ---- help

const HELP_WIDTH = 100;

/**
 * Lists the flags by group, with their defaults and variables.
 * @param showsFalse Prints the default of booleans that are off, as etcd does.
 */
export function describeFlags(groups: FlagGroups, prefix = QUORATE_PREFIX, showsFalse = false): string {
  const lines: string[] = [];
  for (const [title, table] of Object.entries(groups)) {
    lines.push("", `${title}:`);
    for (const [name, flag] of Object.entries(table)) {
      const { placeholder, shown, fallback, help } = flag;
      const hasDefault = shown !== "" && (fallback !== false || showsFalse);
      const remarks = [
        ...(hasDefault ? [`default ${shown}`] : []),
        ...listFlagVariables(name, flag, prefix).slice(0, 1),
      ];
      const description = remarks.length === 0 ? help : `${help} (${remarks.join("; ")})`;
      lines.push(`  ${flag.short === undefined ? "" : `-${flag.short}, `}--${name} ${placeholder}`.trimEnd());
      lines.push(...wrap(description, HELP_WIDTH - 8).map((part) => `        ${part}`));
    }
  }
  return lines.slice(1).join("\n");
}

function wrap(description: string, width: number): string[] {
  const lines: string[] = [];
  let line = "";
  for (const word of description.split(" ")) {
    if (line !== "" && line.length + 1 + word.length > width) {
      lines.push(line);
      line = word;
    } else {
      line = line === "" ? word : `${line} ${word}`;
    }
  }
  return [...lines, line];
}
