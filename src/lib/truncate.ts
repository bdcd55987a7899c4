/** Shortens text from a client for a message, a page or a log line. Pure. */

/** Cuts text that is longer than `lengthMax` characters to that length, and appends an ellipsis. */
export function truncate(text: string, lengthMax: number): string {
  return text.length <= lengthMax ? text : `${text.slice(0, lengthMax).toWellFormed()}…`;
}

/** Like `truncate`, but keeps the start and the end of the text. */
export function truncateMiddle(text: string, lengthMax: number): string {
  const half = Math.ceil(lengthMax / 2);
  return text.length <= lengthMax
    ? text
    : truncate(text, lengthMax - half) + text.slice(-half).toWellFormed();
}
