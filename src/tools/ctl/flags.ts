/**
 * Flags as etcdctl reads them: `--prefix`, `--limit 5`, `--limit=5`, `-w json`, `-wjson`, between arguments or before them,
 * up to `--`. Errors are in the words of its library (github.com/spf13/pflag). Pure.
 */

import { messageOf } from "../../lib/errors.ts";
import { type Flag, suggestion } from "../../lib/flags/flags.ts";
import { parseGoBool } from "../../lib/go-bool.ts";
import { parseGoDuration } from "../../lib/go-duration.ts";
import { quoted } from "../../lib/go-quote.ts";

export interface CtlFlag<T> extends Flag<T> {
  /** One letter: `-w`. */
  readonly short?: string;
}

export type CtlFlags = Readonly<Record<string, CtlFlag<unknown>>>;

type CamelCase<S extends string> = S extends `${infer Head}-${infer Tail}`
  ? `${Head}${Capitalize<CamelCase<Tail>>}`
  : S;

/** `{ "print-value-only": CtlFlag<boolean> }` becomes `{ printValueOnly: boolean }`. */
export type CtlValues<F extends CtlFlags> = {
  readonly [K in keyof F as CamelCase<K & string>]: F[K] extends CtlFlag<infer V> ? V : never;
};

// ---- kinds

export function word(help: string, fallback = "", short?: string): CtlFlag<string> {
  return { ...flag(help, (given) => given, fallback, quoted(fallback), "TEXT"), ...(short && { short }) };
}

export function toggle(help: string, fallback = false, short?: string): CtlFlag<boolean> {
  const parse = (given: string): boolean => {
    const value = parseGoBool(given);
    if (value !== undefined) return value;
    throw new Error(`strconv.ParseBool: parsing ${quoted(given)}: invalid syntax`);
  };
  return { ...flag(help, parse, fallback, String(fallback), ""), ...(short && { short }) };
}

/** A whole number of 64 bits, with its sign. */
export function whole(help: string, fallback = 0): CtlFlag<number> {
  const parse = (given: string): number => {
    if (!/^[+-]?\d+$/.test(given))
      throw new Error(`strconv.ParseInt: parsing ${quoted(given)}: invalid syntax`);
    const value = Number(given);
    if (Number.isSafeInteger(value)) return value;
    throw new Error(`strconv.ParseInt: parsing ${quoted(given)}: value out of range`);
  };
  return flag(help, parse, fallback, String(fallback), "N");
}

/** In milliseconds. */
export function time(help: string, fallback: string): CtlFlag<number> {
  return flag(help, parseGoDuration, parseGoDuration(fallback), fallback, "DURATION");
}

/** Commas separate, and the flag may be repeated. */
export function words(help: string, fallback: readonly string[], short?: string): CtlFlag<readonly string[]> {
  const parse = (given: string): readonly string[] => (given === "" ? [] : given.split(","));
  return {
    ...flag(help, parse, fallback, `[${fallback.join(",")}]`, "LIST"),
    many: true,
    ...(short && { short }),
  };
}

function flag<T>(
  help: string,
  parse: (given: string) => T,
  fallback: T,
  shown: string,
  placeholder: string,
): CtlFlag<T> {
  return { parse, fallback, shown, placeholder, help, many: false };
}

// ---- reading

export interface Read {
  /** By name, those that were given. */
  readonly given: ReadonlyMap<string, unknown>;
  readonly args: readonly string[];
  /** Of the arguments, those behind `--`; undefined without one. */
  readonly behind?: readonly string[];
  readonly isHelp: boolean;
}

/** What the command line says that no flag can mean: exit code 1, as etcdctl's. */
export class FlagError extends Error {
  readonly hint: string | undefined;

  constructor(message: string, hint?: string, options?: ErrorOptions) {
    super(message, options);
    this.name = "FlagError";
    this.hint = hint;
  }
}

/** @throws FlagError */
export function readFlags(flags: CtlFlags, argv: readonly string[]): Read {
  const texts = new Map<string, string[]>();
  const args: string[] = [];
  let behind: readonly string[] | undefined;
  const shorts = new Map(
    Object.entries(flags).flatMap(([name, { short }]) => (short ? [[short, name]] : [])),
  );
  const isSwitch = (name: string): boolean => flags[name]?.placeholder === "";
  const set = (name: string, value: string): void => {
    // Of a list all count, of any other flag the last.
    texts.set(name, flags[name]?.many === true ? [...(texts.get(name) ?? []), value] : [value]);
  };
  let at = 0;
  const next = (missing: string): string => {
    at += 1;
    const value = argv[at];
    if (value === undefined) throw new FlagError(`flag needs an argument: ${missing}`);
    return value;
  };
  for (; at < argv.length; at += 1) {
    const argument = argv[at] ?? "";
    if (argument === "--") {
      behind = argv.slice(at + 1);
      args.push(...behind);
      break;
    }
    if (!argument.startsWith("-") || argument === "-") {
      args.push(argument);
      continue;
    }
    const [, dashes = "", name = "", value] = /^(--?)([^=]*)(?:=(.*))?$/s.exec(argument) ?? [];
    // With one dash, too, where the whole name is there: no cluster of letters is meant by it.
    const isLong = dashes === "--" || (name.length > 1 && Object.hasOwn(flags, name));
    if (["--help", "-help", "-h"].includes(argument)) return { given: new Map(), args, isHelp: true };
    if (isLong) {
      if (name === "" || name.startsWith("-")) throw new FlagError(`bad flag syntax: ${argument}`);
      if (!Object.hasOwn(flags, name))
        throw new FlagError(`unknown flag: --${name}`, suggestion("--", name, Object.keys(flags)).slice(2));
      set(name, value ?? (isSwitch(name) ? "true" : next(`--${name}`)));
      continue;
    }
    for (let letters = argument.slice(1); letters !== ""; ) {
      const letter = letters.slice(0, 1);
      const long = shorts.get(letter);
      if (long === undefined) {
        const hint = "what begins with - is a flag; where it is not, put -- ahead of it";
        throw new FlagError(`unknown shorthand flag: '${letter}' in -${letters}`, hint);
      }
      const rest = letters.slice(1);
      if (rest.startsWith("=")) set(long, rest.slice(1));
      else if (isSwitch(long)) set(long, "true");
      else set(long, rest === "" ? next(`'${letter}' in -${letters}`) : rest);
      letters = isSwitch(long) && !rest.startsWith("=") ? rest : "";
    }
  }
  const given = new Map([...texts].map(([name, all]) => [name, valueOf(flags, name, all.join(","))]));
  return { given, args, isHelp: false, ...(behind !== undefined && { behind }) };
}

function valueOf(flags: CtlFlags, name: string, value: string): unknown {
  const found = flags[name];
  try {
    return found?.parse(value);
  } catch (error) {
    const shown = found?.short === undefined ? `--${name}` : `-${found.short}, --${name}`;
    const why = messageOf(error);
    throw new FlagError(`invalid argument ${quoted(value)} for ${quoted(shown)} flag: ${why}`, undefined, {
      cause: error,
    });
  }
}

/** A value for each flag: the given one, or its default. */
export function valuesOf<F extends CtlFlags>(flags: F, given: ReadonlyMap<string, unknown>): CtlValues<F> {
  const values = Object.entries(flags).map(([name, { fallback }]) => [
    name.replaceAll(/-([a-z0-9])/g, (_match, letter: string) => letter.toUpperCase()),
    given.has(name) ? given.get(name) : fallback,
  ]);
  return Object.fromEntries(values) as CtlValues<F>;
}
