/** Kinds of flags that accept the same values as etcd and etcdctl, and fail with the same error messages. Pure. */
import { parseGoDuration } from "../go/duration.ts";
import { goQuote } from "../go/quote.ts";
import { choice, type Flag, type IntegerType, text } from "./flags.ts";
import { type ListenUrl, parseUrls } from "./go-url.ts";

const RANGE_ERROR = "value out of range";

const BOUNDS: Readonly<Record<IntegerType, readonly [bigint, bigint]>> = {
  int: [-(2n ** 63n), 2n ** 63n - 1n],
  int64: [-(2n ** 63n), 2n ** 63n - 1n],
  uint: [0n, 2n ** 64n - 1n],
  uint32: [0n, 2n ** 32n - 1n],
  uint64: [0n, 2n ** 64n - 1n],
};
const MAX_SAFE = BigInt(Number.MAX_SAFE_INTEGER);

/** An integer that may use Go's base prefixes and underscores. The value is clamped to JavaScript's safe integers. */
export function goInteger(help: string, fallback: number, type: IntegerType): Flag<number> {
  const parse = (given: string): number => parseGoInteger(given, type);
  return { type, help, fallback, shown: String(fallback), placeholder: "N", parse };
}

function parseGoInteger(given: string, type: IntegerType): number {
  const [min, max] = BOUNDS[type];
  // etcd parses uint32 flags itself and prints strconv's full message.
  const fail = (short: string, long: string): never => {
    throw new Error(
      type === "uint32" ? `strconv.ParseUint: parsing ${JSON.stringify(given)}: ${long}` : short,
    );
  };
  const signed = min < 0n;
  const match = /^([+-]?)(0x[0-9a-f_]+|0b[01_]+|0o[0-7_]+|0[0-7_]*|[1-9][0-9_]*)$/i.exec(given);
  const digits = match?.[2] ?? "";
  const underscoresFit =
    !/__|_$/.test(digits) && (!digits.includes("_") || /^(?:0[xbo]?_?|[1-9])/i.test(digits));
  if (match === null || !underscoresFit || (!signed && match[1] !== ""))
    return fail("parse error", "invalid syntax");
  const plain = digits.replaceAll("_", "").replace(/^0(?=[0-7])/, "0o");
  const value = BigInt(plain) * (match[1] === "-" ? -1n : 1n);
  if (value < min || value > max) return fail(RANGE_ERROR, RANGE_ERROR);
  if (value > MAX_SAFE) return Number.MAX_SAFE_INTEGER;
  if (value < -MAX_SAFE) return Number.MIN_SAFE_INTEGER;
  return Number(value);
}

/** A signed decimal integer that must be exact, such as a revision. */
export function goDecimal(help: string, fallback = 0): Flag<number> {
  return { ...goInteger(help, fallback, "int64"), parse: parseGoDecimal };
}

/**
 * Parses a signed decimal integer.
 * @throws Error with the message of Go's `strconv.ParseInt`, also for a value beyond JavaScript's safe integers.
 */
export function parseGoDecimal(given: string): number {
  const isDecimal = /^[+-]?\d+$/.test(given);
  if (isDecimal && Number.isSafeInteger(Number(given))) return Number(given);
  throw new Error(
    `strconv.ParseInt: parsing ${goQuote(given)}: ${isDecimal ? RANGE_ERROR : "invalid syntax"}`,
  );
}

/** A duration in Go's notation, such as `1h30m`. The parsed value is in milliseconds. */
export function goDuration(help: string, shown: string): Flag<number> {
  const fallback = parseGoDuration(shown);
  return { type: "time.Duration", help, fallback, shown, placeholder: "DURATION", parse: parseGoDuration };
}

/**
 * A flag whose value is one of a few words.
 * @param describeInvalid Returns etcd's error message, which quotes the value for some flags but not for others.
 */
export function goChoice<const T extends string>(
  help: string,
  options: readonly T[],
  fallback: T,
  describeInvalid: (given: string) => string = () => "invalid value",
): Flag<T> {
  return choice(help, options, fallback, (given) => `${describeInvalid(given)}; `);
}

/** A comma-separated list whose items are not trimmed. `unique` sorts them and removes duplicates. */
export function goList(
  help: string,
  fallback: readonly string[] = [],
  options: { readonly unique?: boolean; readonly dropsEmpty?: boolean } = {},
): Flag<readonly string[]> {
  const parse = (given: string): readonly string[] => {
    const items = given === "" ? [] : given.split(",").filter((item) => item !== "" || !options.dropsEmpty);
    return options.unique ? [...new Set(items)].toSorted() : items;
  };
  return { type: "[]string", help, fallback, shown: fallback.join(","), placeholder: "LIST", parse };
}

/** Comma-separated URLs, sorted and without duplicates. An empty value selects the default. */
export function goUrls(help: string, shown = ""): Flag<readonly ListenUrl[]> {
  const fallback = shown === "" ? [] : parseUrls(shown);
  return {
    ...text(help, shown, "URL"),
    fallback,
    parse: (given) => (given === "" ? fallback : parseUrls(given)),
  };
}

/** CORS origins: comma-separated URLs, or `*` for all. Unlike in etcd, the default is none. */
export function goOrigins(help: string): Flag<readonly string[]> {
  return {
    ...text(help, "", "URL"),
    fallback: [],
    parse(given) {
      if (given === "") return [];
      return given === "*" ? ["*"] : parseUrls(given).map((url) => url.text);
    },
  };
}
