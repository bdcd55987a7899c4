/** Predicates that check parsed JSON against a type. Unknown fields pass, because a newer version may add some. Pure. */
import { isJsonObject } from "./json-object.ts";

export type Check = (value: unknown) => boolean;

export const isText: Check = (value) => typeof value === "string";

export function optional(check: Check): Check {
  return (value) => value === undefined || check(value);
}

export function listOf(check: Check): Check {
  return (value) => Array.isArray(value) && value.every(check);
}

export function oneOf(...allowed: readonly unknown[]): Check {
  return (value) => allowed.includes(value);
}

/**
 * Checks that a value is an object whose fields pass the given checks. If `T` is given, the compiler requires a check
 * for each of its fields.
 */
export function objectWith<T>(fields: Readonly<Record<keyof T, Check>>): (value: unknown) => value is T {
  const checks = Object.entries<Check>(fields);
  return (value): value is T => isJsonObject(value) && checks.every(([name, check]) => check(value[name]));
}
