/** Quotes untrusted text in a command that a person will paste. Pure. */

/** Returns one word for a POSIX shell or zsh, which would expand a leading `=`. */
export function shellQuoted(text: string): string {
  return /^(?!=)[\w.,:=/%-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
