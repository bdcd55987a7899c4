/** Checks the options of the public functions, whose callers may not use TypeScript. */
import { inspect } from "node:util";
import { UsageError } from "#lib/errors.ts";
import { isJsonObject } from "#lib/json-object.ts";
import { suggestName } from "#lib/suggest-name.ts";

/** A description of the valid values, and a test for them. */
type Rule = readonly [expected: string, isValid: (value: unknown) => boolean];

const isText = (value: unknown): boolean =>
  typeof value === "string" && value !== "" && !value.includes("\0");

export const integerRule = (min: number, max: number): Rule => [
  `an integer from ${min} to ${max}`,
  (value) => typeof value === "number" && Number.isInteger(value) && value >= min && value <= max,
];
export const BOOLEAN: Rule = ["true or false", (value) => typeof value === "boolean"];
export const PATH: Rule = ["a path", isText];
export const FLAGS: Rule = [
  'an array of strings, such as ["--log-level=debug"]',
  (value) => Array.isArray(value) && value.every((word) => word === "" || isText(word)),
];
/** The upper bound is the longest delay that Node's timers accept. */
export const MILLISECONDS = integerRule(1, 2 ** 31 - 1);

/** Validates the options, and returns the names of those that are set. @throws UsageError */
export function checkOptions<T extends object>(
  caller: string,
  options: T,
  rules: Readonly<Record<keyof T, Rule>>,
): ReadonlySet<string> {
  if (!isJsonObject(options)) throw new UsageError(`${caller} takes an object, but got ${inspect(options)}`);
  const known = new Map<string, Rule>(Object.entries(rules));
  const given = Object.entries(options).filter(([, value]) => value !== undefined);
  for (const [name, value] of given) {
    const rule = known.get(name);
    if (rule === undefined) {
      const advice = suggestName("", name, known.keys()) ?? `it takes ${[...known.keys()].join(", ")}`;
      throw new UsageError(`${caller} has no option ${name}`, { advice });
    }
    if (!rule[1](value))
      throw new UsageError(`${caller}: ${name} must be ${rule[0]}, but is ${inspect(value)}`);
  }
  return new Set(given.map(([name]) => name));
}
