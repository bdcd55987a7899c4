/** Going on with what may be there already: a promise costs a turn, and most calls need none. */

export function andThen<T, R>(value: T | Promise<T>, use: (value: T) => R | Promise<R>): R | Promise<R> {
  return value instanceof Promise ? value.then((known) => use(known)) : use(value);
}
