/** Quotes a response body in an error message. Pure. */

/** Returns a colon and the start of the body on one line, or nothing for an empty body. */
export function excerpt(body: string, lengthMax = 120): string {
  const line = body.replaceAll(/\s+/g, " ").trim();
  if (line === "") return "";
  return `: ${line.length > lengthMax ? `${line.slice(0, lengthMax)}…` : line}`;
}
