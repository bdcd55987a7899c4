/** `toSorted` for the code of the public API, which may run under Node 18. Pure. */
export function sortCopy<T>(items: readonly T[], compare?: (a: T, b: T) => number): T[] {
  // oxlint-disable-next-line unicorn/no-array-sort -- Node 18 has no toSorted.
  return [...items].sort(compare);
}
