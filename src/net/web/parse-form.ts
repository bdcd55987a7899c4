/** Parses a URL-encoded form or query in a bounded time. */

/** Enough for the largest token's declared members and its settings. */
export const FIELDS_MAX = 1100;
/**
 * The lower limit for a form with invalid escapes. Node catches an exception for each such field, so 64 KB of them
 * would take 200 ms.
 */
export const FIELDS_WITH_BAD_ESCAPE_MAX = 32;

/** Returns undefined for too many fields. */
export function parseForm(text: string): URLSearchParams | undefined {
  let fields = 1;
  for (let at = text.indexOf("&"); at !== -1 && fields <= FIELDS_MAX; at = text.indexOf("&", at + 1))
    fields++;
  const isCheap = fields <= FIELDS_WITH_BAD_ESCAPE_MAX || (fields <= FIELDS_MAX && hasValidEscapes(text));
  // URLSearchParams appends each `+` as a string of its own, which makes a run of them 32 times as large.
  return isCheap ? new URLSearchParams(text.replaceAll("+", " ")) : undefined;
}

function hasValidEscapes(text: string): boolean {
  try {
    decodeURIComponent(text);
    return true;
  } catch {
    return false;
  }
}
