/** Chains work onto a value that may be a promise. A plain value, the common case, costs no microtask. */

export function andThen<T, R>(value: T | Promise<T>, use: (value: T) => R | Promise<R>): R | Promise<R> {
  return value instanceof Promise ? value.then((known) => use(known)) : use(value);
}
