/** Shortens text from a client for a message, a page or a log line. Pure. */

/** @returns The text itself, or its first `lengthMax` characters and an ellipsis. */
export function truncate(text: string, lengthMax: number): string {
  return text.length <= lengthMax ? text : `${text.slice(0, lengthMax).toWellFormed()}…`;
}
