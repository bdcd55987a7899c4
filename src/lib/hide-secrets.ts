/** Removes the secrets of join URLs from text that leaves the process: logs, errors and command lines. Pure. */

/** The fragment of a URL, even a damaged one, or more hex digits in a row than a token has. */
const SECRET = /(?<=#|%23)\w{16,}|(?<![0-9a-f])[0-9a-f]{49,}/gi;

export function hideSecrets(text: string): string {
  return text.replaceAll(SECRET, "SECRET");
}

/** Whether the text contains a signed token with something after "#". */
export function hasJoinSecret(text: string): boolean {
  return /[0-9a-f]{48}\/*(?:#|%23)/.test(text);
}
