/**
 * Kinds of flags as Go's `flag` package and etcd's `pkg/flags` read them, with their words for what is wrong: programs
 * that start etcd know these, and `quorate node` takes its place. Pure.
 */

import { parseGoBool } from "../go-bool.ts";
import { parseGoDuration } from "../go-duration.ts";
import type { Flag } from "./flags.ts";
import { type ListenUrl, parseUrls } from "./go-url.ts";

const PARSE_ERROR = "parse error";
const RANGE_ERROR = "value out of range";

/** What a value is in a configuration file; a duration is nanoseconds there, a URL list one text. */
export type FileType =
  | "bool"
  | "int"
  | "int64"
  | "uint"
  | "uint32"
  | "uint64"
  | "time.Duration"
  | "string"
  | "[]string";

/** A flag of the node: as any other flag, and how a configuration file has it. */
export interface GoFlag<T> extends Flag<T> {
  readonly fileType: FileType;
}

function base<T>(fileType: FileType, fallback: T, shown: string, placeholder: string): GoFlag<T> {
  const parse = (): T => fallback;
  return { parse, fallback, shown, placeholder, help: "", many: false, fileType };
}

export function goBoolean(fallback: boolean): GoFlag<boolean> {
  return { ...base("bool", fallback, String(fallback), ""), parse: parseBoolean };
}

function parseBoolean(given: string): boolean {
  const value = parseGoBool(given);
  if (value !== undefined) return value;
  throw new Error(PARSE_ERROR);
}

const BOUNDS: Readonly<Record<"int" | "int64" | "uint" | "uint32" | "uint64", readonly [bigint, bigint]>> = {
  int: [-(2n ** 63n), 2n ** 63n - 1n],
  int64: [-(2n ** 63n), 2n ** 63n - 1n],
  uint: [0n, 2n ** 64n - 1n],
  uint32: [0n, 2n ** 32n - 1n],
  uint64: [0n, 2n ** 64n - 1n],
};
const MAX_SAFE = BigInt(Number.MAX_SAFE_INTEGER);

/** A whole number in Go's base prefixes and underscores. What no double holds exactly counts as the last that one does. */
export function goInteger(fileType: keyof typeof BOUNDS, fallback: number): GoFlag<number> {
  return {
    ...base(fileType, fallback, String(fallback), "N"),
    parse: (given) => integerOf(given, fileType),
  };
}

/** @throws Error in the words of Go's strconv, by way of its flag package. */
function integerOf(given: string, fileType: keyof typeof BOUNDS): number {
  const [least, most] = BOUNDS[fileType];
  // etcd reads this one kind by itself, and shows strconv's own sentence.
  const fail = (short: string, long: string): never => {
    throw new Error(
      fileType === "uint32" ? `strconv.ParseUint: parsing ${JSON.stringify(given)}: ${long}` : short,
    );
  };
  const signed = least < 0n;
  const match = /^([+-]?)(0x[0-9a-f_]+|0b[01_]+|0o[0-7_]+|0[0-7_]*|[1-9][0-9_]*)$/i.exec(given);
  const digits = match?.[2] ?? "";
  const underscoresFit =
    !/__|_$/.test(digits) && (!digits.includes("_") || /^(?:0[xbo]?_?|[1-9])/i.test(digits));
  if (match === null || !underscoresFit || (!signed && match[1] !== ""))
    return fail(PARSE_ERROR, "invalid syntax");
  const plain = digits.replaceAll("_", "").replace(/^0(?=[0-7])/, "0o");
  const value = BigInt(plain) * (match[1] === "-" ? -1n : 1n);
  if (value < least || value > most) return fail(RANGE_ERROR, RANGE_ERROR);
  return Number(value > MAX_SAFE ? MAX_SAFE : value < -MAX_SAFE ? -MAX_SAFE : value);
}

/** The value is in milliseconds. */
export function goDuration(fallback: string): GoFlag<number> {
  return {
    ...base("time.Duration", parseGoDuration(fallback), fallback, "DURATION"),
    parse: (given) => {
      try {
        return parseGoDuration(given);
      } catch (error) {
        throw new Error(PARSE_ERROR, { cause: error });
      }
    },
  };
}

export function goText(fallback: string, placeholder = "TEXT"): GoFlag<string> {
  return { ...base("string", fallback, fallback, placeholder), parse: (given) => given };
}

/** One of a few words; etcd names the value twice where several words may be given. */
export function goChoice<const T extends string>(
  options: readonly T[],
  fallback: T,
  refusal: (given: string) => string = () => "invalid value",
): GoFlag<T> {
  const parse = (given: string): T => {
    const found = options.find((option) => option === given);
    if (found === undefined) throw new Error(`${refusal(given)}; expected ${options.join(" or ")}`);
    return found;
  };
  return { ...base<T>("string", fallback, fallback, options.join("|")), parse };
}

/** Comma-separated texts. `unique`: sorted, each once. An empty text is none. */
export function goTexts(
  fallback: readonly string[],
  options: { unique: boolean },
): GoFlag<readonly string[]> {
  const parse = (given: string): readonly string[] => {
    const texts = given.split(",").filter((text) => text !== "");
    return options.unique ? [...new Set(texts)].toSorted() : texts;
  };
  return { ...base<readonly string[]>("[]string", fallback, fallback.join(","), "LIST"), parse };
}

/** Comma-separated texts, sorted, each once; an empty one between commas stays. An empty text is none. */
export function goItems(): GoFlag<readonly string[]> {
  return {
    ...base<readonly string[]>("[]string", [], "", "LIST"),
    parse: (given) => (given === "" ? [] : [...new Set(given.split(","))].toSorted()),
  };
}

/** Comma-separated URLs to listen on or to advertise, sorted, each once. Empty: as if the flag was not given. */
export function goUrls(fallback: string): GoFlag<readonly ListenUrl[]> {
  const urls = fallback === "" ? [] : parseUrls(fallback);
  return {
    ...base<readonly ListenUrl[]>("string", urls, fallback, "URL"),
    parse: (given) => (given === "" ? urls : parseUrls(given)),
  };
}

/** Origins: URLs, or `*` for all. */
export function goOrigins(): GoFlag<readonly string[]> {
  return {
    ...base<readonly string[]>("string", ["*"], "*", "URL"),
    parse: (given) => (given === "*" ? ["*"] : parseUrls(given).map((url) => url.text)),
  };
}
