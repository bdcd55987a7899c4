/** Checks the options of the public functions, whose callers may not use TypeScript. */

import { inspect } from "node:util";
import * as v from "valibot";
import { UsageError } from "#lib/errors.ts";
import { suggestName } from "#lib/flags/suggest-name.ts";
import { isJsonObject } from "#lib/json-object.ts";
import { defineInteger, type Schema } from "#lib/schema.ts";

const ARGUMENT = v.pipe(v.string(), v.excludes("\0"));

// Each rule's message describes the valid values, and follows "must be" in the error.
export const integerRule = (min: number, max: number): Schema<number> =>
  v.message(defineInteger(min, max), `an integer from ${min} to ${max}`);
export const BOOLEAN = v.boolean("true or false");
export const PATH = v.message(v.pipe(ARGUMENT, v.nonEmpty()), "a path");
export const FLAGS = v.message(v.array(ARGUMENT), 'an array of strings, such as ["--log-level=debug"]');
/** The upper bound is the longest delay that Node's timers accept. */
export const MILLISECONDS = integerRule(1, 2 ** 31 - 1);

/** Validates the options, and returns the names of those that are set. @throws UsageError */
export function checkOptions<T extends object>(
  caller: string,
  options: T,
  rules: Readonly<Record<keyof T, Schema<unknown>>>,
): ReadonlySet<string> {
  if (!isJsonObject(options)) throw new UsageError(`${caller} takes an object, but got ${inspect(options)}`);
  const known = new Map<string, Schema<unknown>>(Object.entries(rules));
  const given = Object.entries(options).filter(([, value]) => value !== undefined);
  for (const [name, value] of given) {
    const rule = known.get(name);
    if (rule === undefined) {
      const advice = suggestName("", name, known.keys()) ?? `it takes ${[...known.keys()].join(", ")}`;
      throw new UsageError(`${caller} has no option ${name}`, { advice });
    }
    const [issue] = v.safeParse(rule, value).issues ?? [];
    if (issue !== undefined)
      throw new UsageError(`${caller}: ${name} must be ${issue.message}, but is ${inspect(value)}`);
  }
  return new Set(given.map(([name]) => name));
}
