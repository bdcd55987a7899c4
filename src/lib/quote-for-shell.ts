/** Quotes untrusted text in a command that a person will paste. Pure. */

/**
 * Quotes text, if necessary, so that a POSIX shell or zsh reads it as one word. A leading `=` needs quotes because zsh
 * would expand it.
 */
export function quoteForShell(value: string | number): string {
  const text = String(value);
  return /^(?!=)[\p{L}\w.,:=/%@+-]+$/u.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
