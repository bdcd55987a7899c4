/** Pure. */

/**
 * Copies a string, or JSON data with all its strings. V8 represents a substring as a pointer into the original, so a
 * short value that is kept for long would keep the whole URL, header or body that it was cut from. For a few strings,
 * JSON makes a cheaper copy than `structuredClone`.
 */
export function copyStrings<T extends string | object>(value: T): T {
  return JSON.parse(JSON.stringify(value)) as T;
}
