/** Predicates that check parsed JSON against a type. Unknown fields pass, because a newer version may add some. Pure. */
import { isJsonObject } from "./json-object.ts";

export type ShapeCheck = (value: unknown) => boolean;

export const isText: ShapeCheck = (value) => typeof value === "string";

export function optionalField(check: ShapeCheck): ShapeCheck {
  return (value) => value === undefined || check(value);
}

export function listWith(check: ShapeCheck): ShapeCheck {
  return (value) => Array.isArray(value) && value.every(check);
}

export function oneOf(...allowed: readonly unknown[]): ShapeCheck {
  return (value) => allowed.includes(value);
}

/**
 * Checks that a value is an object whose fields pass the given checks. If `T` is given, the compiler requires a check
 * for each of its fields.
 */
export function objectWith<T>(fields: Readonly<Record<keyof T, ShapeCheck>>): (value: unknown) => value is T {
  const checks = Object.entries<ShapeCheck>(fields);
  return (value): value is T => isJsonObject(value) && checks.every(([name, check]) => check(value[name]));
}
