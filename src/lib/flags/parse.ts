/**
 * The flag parser of every command. Pure.
 *
 * It reads `-name value`, `--name value` and `--name=value`. A boolean stands alone or takes `=true` or `=false`, and
 * `--` ends the flags. A flag overrides its environment variable, which overrides the default. A `Dialect` holds the
 * differences between quorate's own commands, etcd and etcdctl.
 */

import { must, unreachable } from "../assert.ts";
import { getErrorMessage, UsageError } from "../errors.ts";
import { hasJoinSecret, hideRcloneOptions } from "../hide-secrets.ts";
import { quoteForShell } from "../quote-for-shell.ts";
import { parseText } from "./check-text.ts";
import {
  type Flag,
  type FlagGroups,
  type FlagTable,
  type FlagValues,
  isSwitch,
  listFlagVariables,
  type MergedGroups,
  mergeFlagGroups,
  QUORATE_PREFIX,
} from "./flags.ts";
import { suggestFullName } from "./suggest-name.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

/** The parsed values of the flags that were set, by flag name. */
export type GivenFlags = ReadonlyMap<string, unknown>;

export interface Dialect {
  readonly variablePrefix: string;
  /** Matches the arguments that are flags. All others are positional. */
  readonly flagPattern: RegExp;
  /**
   * Reads strictly from left to right, like Go's `flag` package. Each value is checked at once and replaces the
   * previous one, even for a list. The first positional argument ends the flags.
   */
  readonly isSequential?: boolean;
  /** Reads `-iw json` as one-letter flags, unless the letters are the full name of a flag. */
  readonly hasShortFlags?: boolean;
  /** Rejects an empty value, which usually comes from an unset variable in a script, unless the flag accepts it. */
  readonly rejectsEmpty?: boolean;
  /** Builds the error to throw, in the wording of the program that the dialect imitates. */
  readonly error: (problem: FlagProblem) => Error;
}

interface NamedFlag {
  readonly name: string;
  readonly flag: Flag<unknown>;
}

export interface BadValue extends NamedFlag {
  readonly type: "badValue";
  readonly text: string;
  /** The environment variable that held the text, or undefined for the command line. */
  readonly variable: string | undefined;
  readonly cause: unknown;
}

/** If the problem is in a group of one-letter flags, `letters` is that group from the offending letter on. */
export type FlagProblem =
  | { readonly type: "badSyntax"; readonly argument: string }
  | {
      readonly type: "unknownFlag";
      readonly name: string;
      readonly hint?: string | undefined;
      readonly letters?: string;
    }
  | (NamedFlag & { readonly type: "missingValue"; readonly letters?: string })
  | BadValue;

export interface CommandLine {
  readonly given: GivenFlags;
  /** All positional arguments, including those after `--`. */
  readonly args: readonly string[];
  /** The arguments after `--`, or undefined if there is no `--`. */
  readonly afterDashes?: readonly string[] | undefined;
  /** True for `--help` or `-h`. Later arguments are not read, and `given` is empty. */
  readonly isHelp: boolean;
}

/** One use of a flag on the command line. `text` is undefined if the value is not part of the same argument. */
interface Occurrence extends NamedFlag {
  readonly text: string | undefined;
  readonly letters?: string;
}

/** Splits a command line into parsed flags and positional arguments. @throws The dialect's error. */
export function readCommandLine(flags: FlagTable, argv: readonly string[], dialect: Dialect): CommandLine {
  const unread = [...argv];
  const texts = new Map<string, string>();
  const args: string[] = [];
  let afterDashes: readonly string[] | undefined;
  for (let argument = unread.shift(); argument !== undefined; argument = unread.shift()) {
    if (/^--?h(?:elp)?(?:=|$)/.test(argument)) return { given: new Map(), args, isHelp: true };
    if (argument === "--") {
      afterDashes = unread;
      break;
    }
    if (!dialect.flagPattern.test(argument)) {
      args.push(argument);
      if (dialect.isSequential) break;
      continue;
    }
    for (const occurrence of parseFlagArgument(argument, flags, dialect)) {
      const { name, flag } = occurrence;
      const text = occurrence.text ?? takeValue(flag, unread);
      if (text === undefined) throw dialect.error({ type: "missingValue", ...occurrence });
      if (dialect.isSequential) parseValue(flags, name, text, dialect);
      const appends =
        texts.has(name) && (flag.accumulates ?? (flag.type === "[]string" && !dialect.isSequential));
      texts.set(name, appends ? `${texts.get(name)},${text}` : text);
    }
  }
  const given = new Map([...texts].map(([name, text]) => [name, parseValue(flags, name, text, dialect)]));
  return { given, args: [...args, ...unread], afterDashes, isHelp: false };
}

/** Removes a flag's value from the unread arguments, and returns it. */
function takeValue(flag: Flag<unknown>, unread: string[]): string | undefined {
  if (isSwitch(flag)) return "true";
  const next = unread.shift();
  return flag.isCommand && next === "--" ? toShellCommand(unread.splice(0)) : next;
}

/**
 * Returns a shell command that runs a program. With `exec`, the shell does not read the program's name as an assignment
 * or a keyword, and the program itself decides how a signal ends it.
 */
function toShellCommand(words: readonly string[]): string {
  return words.length === 0 ? "" : `exec ${words.map(quoteForShell).join(" ")}`;
}

function parseFlagArgument(argument: string, flags: FlagTable, dialect: Dialect): Occurrence[] {
  const [, dashes, name = "", text] = /^(--?)([^=]*)(?:=(.*))?$/s.exec(argument) ?? [];
  const found = findFlag(flags, name);
  if (found !== undefined) return [{ ...found, text }];
  if (dialect.hasShortFlags && dashes === "-") return parseShortFlags(argument.slice(1), flags, dialect);
  if (name === "" || name.startsWith("-")) throw dialect.error({ type: "badSyntax", argument });
  throw dialect.error({ type: "unknownFlag", name, hint: suggestFullName("--", name, Object.keys(flags)) });
}

/** Finds a flag by its name, a former name or its alias. */
export function findFlag(flags: FlagTable, name: string): NamedFlag | undefined {
  const flag = Object.hasOwn(flags, name) ? flags[name] : undefined;
  if (flag !== undefined) return { name, flag };
  const renamed = Object.entries(flags).find(
    ([, { formerNames, alias }]) => formerNames?.includes(name) || alias === name,
  );
  return renamed && { name: renamed[0], flag: renamed[1] };
}

/** Splits `iwjson` into `-i` and `-w json`: the first flag that needs a value takes the remaining letters. */
function parseShortFlags(letters: string, flags: FlagTable, dialect: Dialect): Occurrence[] {
  const letter = letters.slice(0, 1);
  const rest = letters.slice(1);
  const entry = Object.entries(flags).findLast(([, { short }]) => short === letter);
  if (entry === undefined) throw dialect.error({ type: "unknownFlag", name: letter, letters });
  const [name, flag] = entry;
  if (rest === "") return [{ name, flag, text: undefined, letters }];
  if (rest.startsWith("=") || !isSwitch(flag)) return [{ name, flag, text: rest.replace(/^=/, "") }];
  return [{ name, flag, text: undefined }, ...parseShortFlags(rest, flags, dialect)];
}

function parseValue(
  flags: FlagTable,
  name: string,
  text: string,
  dialect: Dialect,
  variable?: string,
): unknown {
  const flag = must(flags[name], () => `--${name} is not declared`);
  // Only flags that expect a join URL may be given one, because other values can end up in a log, a file name or a
  // request. The variables of `--discovery`, such as ETCD_DISCOVERY, may hold one too.
  if (hasJoinSecret(text) && name !== "discovery" && flag.placeholder !== "JOIN_URL")
    throw new UsageError(
      `${variable ?? `--${name}`} must not be set to a join URL, because that would reveal its secret`,
      {
        advice: "put the join URL in QUORATE_JOIN_URL instead",
      },
    );
  let value: unknown;
  try {
    value = parseText(flag, text);
  } catch (cause) {
    throw dialect.error({ type: "badValue", name, flag, text: hideRcloneOptions(text), variable, cause });
  }
  if (text === "" && dialect.rejectsEmpty && !flag.acceptsEmpty)
    throw new UsageError(`${variable ?? `--${name}`} must not be empty`, {
      advice: "give it a value, or remove it",
    });
  return value;
}

/**
 * Adds the variables of the flags that are not in `given`. An empty variable is ignored unless its flag says
 * otherwise, because templates leave unused settings empty.
 * @throws The dialect's error.
 */
export function withVariables(
  flags: FlagTable,
  given: GivenFlags,
  environment: Environment,
  dialect: Dialect,
): GivenFlags {
  const all = new Map(given);
  for (const [name, flag] of Object.entries(flags)) {
    const variables = listFlagVariables(name, flag, dialect.variablePrefix).concat(
      flag.fallbackVariable ?? [],
    );
    const variable = variables.find((each) => environment[each]) ?? variables[0];
    if (variable === undefined) continue;
    const text = environment[variable];
    if (given.has(name) || text === undefined) continue;
    if (text === "" && !flag.acceptsEmptyVariable && !flag.rejectsEmptyVariable) continue;
    // Kubernetes sets QUORATE_PORT=tcp://ADDRESS:PORT in every pod next to a Service named "quorate".
    if (variable.endsWith("_PORT") && /^(?:tcp|udp|sctp):\/\//.test(text)) continue;
    all.set(name, parseValue(flags, name, text, dialect, variable));
  }
  return all;
}

/** Returns each flag's given value or its default, under the flag's name in camelCase. */
export function resolveFlagValues<F extends FlagTable>(flags: F, given: GivenFlags): FlagValues<F> {
  const values = Object.entries(flags).map(([name, { fallback }]) => [
    name.replaceAll(/[-.]([a-z0-9])/g, (_match, letter: string) => letter.toUpperCase()),
    given.has(name) ? given.get(name) : fallback,
  ]);
  return Object.fromEntries(values) as FlagValues<F>;
}

// ---- quorate's own dialect

export const QUORATE_DIALECT: Dialect = {
  variablePrefix: QUORATE_PREFIX,
  flagPattern: /^--?[A-Za-z0-9]/,
  rejectsEmpty: true,
  error: toUsageError,
};

export interface ParsedFlags<G extends FlagGroups> extends Pick<CommandLine, "afterDashes"> {
  readonly values: FlagValues<MergedGroups<G>>;
  /** The names of the flags that were set on the command line or by a variable. */
  readonly given: ReadonlySet<string>;
  /** The names of the flags that were set on the command line. */
  readonly typed: ReadonlySet<string>;
  /** All positional arguments, including those after `--`. */
  readonly rest: readonly string[];
  /** True for `--help` or `-h`. All values are then the defaults. */
  readonly help: boolean;
}

/**
 * Reads the command line and the variables of one of quorate's own commands.
 * @throws UsageError naming the flag or variable, the value, and what was expected.
 */
export function parseFlags<G extends FlagGroups>(
  groups: G,
  argv: readonly string[],
  environment: Environment,
  variablePrefix = QUORATE_PREFIX,
): ParsedFlags<G> {
  const dialect: Dialect = { ...QUORATE_DIALECT, variablePrefix };
  const flags = mergeFlagGroups(groups);
  const { given, args, afterDashes, isHelp } = readCommandLine(flags, argv, dialect);
  const all = isHelp ? given : withVariables(flags, given, environment, dialect);
  return {
    values: resolveFlagValues(flags, all),
    given: new Set(all.keys()),
    typed: new Set(given.keys()),
    rest: args,
    afterDashes,
    help: isHelp,
  };
}

function toUsageError(problem: FlagProblem): UsageError {
  switch (problem.type) {
    case "badSyntax":
      return new UsageError(`bad flag syntax: ${problem.argument}`);
    case "unknownFlag":
      return new UsageError(`unknown flag --${problem.name}`, {
        advice: problem.hint ?? "--help lists the flags",
      });
    case "missingValue":
      return new UsageError(
        `--${problem.name} needs a value (${problem.flag.placeholder}): ${problem.flag.help}`,
      );
    case "badValue": {
      const { name, text, variable, cause } = problem;
      const source = variable ?? `--${name}`;
      return new UsageError(`bad value ${JSON.stringify(text)} for ${source}: ${getErrorMessage(cause)}`, {
        cause,
      });
    }
    default:
      return unreachable(problem);
  }
}

/** @throws UsageError if there is any positional argument. */
export function checkNoArguments([extra]: readonly string[]): void {
  if (extra !== undefined)
    throw new UsageError(`unexpected argument ${JSON.stringify(extra)}`, {
      advice: adviseOnArgument(extra),
    });
}

function adviseOnArgument(extra: string): string {
  if (hasJoinSecret(extra)) return "put the join URL in QUORATE_JOIN_URL";
  if (extra === "true" || extra === "false") return `join it to its flag, as in --FLAG=${extra}`;
  return "flags begin with --, and a value with spaces needs quotes";
}
