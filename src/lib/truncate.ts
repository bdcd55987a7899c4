/** Shortens text from a client for a message, a page or a log line. Pure. */

/** Cuts text that is longer than `lengthMax` characters to that length, and appends an ellipsis. */
export function truncate(text: string, lengthMax: number): string {
  return text.length <= lengthMax ? text : `${text.slice(0, lengthMax).toWellFormed()}…`;
}
