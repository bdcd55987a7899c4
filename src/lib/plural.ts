/** Counts in messages. Pure. */

/** Returns `1 member` or `3 members`. Pass `many` if the plural is not `one` with an "s". */
export function plural(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`;
}
