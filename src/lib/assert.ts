import { InvariantError } from "./errors.ts";

/**
 * Checks an invariant of our own code. Assertions stay on in production.
 * @param message A function, so that a passing check builds no string.
 * @throws InvariantError
 */
export function assert(condition: boolean, message: () => string): asserts condition {
  if (!condition) throw new InvariantError(message());
}

/** Returns a value that must be present. @throws InvariantError */
export function must<T>(value: T | null | undefined, message: () => string): T {
  if (value === null || value === undefined) throw new InvariantError(message());
  return value;
}

/** Ends a switch over a union. It compiles only if every case is handled. */
export function unreachable(value: never): never {
  throw new InvariantError(`unhandled case ${JSON.stringify(value)}`);
}
