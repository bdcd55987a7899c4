/** Quotes untrusted text in a command that a person will paste. Pure. */

/**
 * Quotes text, if necessary, so that a POSIX shell or zsh reads it as one word. A leading `=` needs quotes because zsh
 * would expand it.
 */
export function quoteForShell(text: string): string {
  return /^(?!=)[\w.,:=/%-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
