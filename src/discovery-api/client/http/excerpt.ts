/** Quotes a response body in an error message. Pure. */

/**
 * Returns a colon and the start of the body on one line, or "" for an empty body. Control characters are replaced, so
 * the result is safe to print.
 */
export function excerpt(body: string, lengthMax = 120): string {
  const line = body.replaceAll(/\s+/g, " ").trim().replaceAll(/\p{C}/gu, "\uFFFD");
  if (line === "") return "";
  return `: ${line.length > lengthMax ? `${line.slice(0, lengthMax)}…` : line}`;
}
