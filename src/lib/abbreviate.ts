/** Cuts text to `lengthMax` characters and marks the cut with an ellipsis. */
export function abbreviate(text: string, lengthMax: number): string {
  return text.length > lengthMax ? `${text.slice(0, lengthMax).toWellFormed()}…` : text;
}
