/** Measures a request's headers in the same way for HTTP/1.1 and HTTP/2. Pure. */

/** Headers up to this size are part of a request's fixed cost. */
export const ORDINARY_HEAD_BYTES = 2048;

/**
 * Returns the size of a header list: the lengths of its names and values, plus 32 bytes for each pair (RFC 9113
 * §6.5.2).
 */
export function getHeaderListBytes(headers: readonly string[]): number {
  return headers.reduce((bytes, text) => bytes + text.length + 16, 0);
}
