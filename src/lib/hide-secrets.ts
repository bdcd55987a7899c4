/** Removes the secrets of join URLs from text that leaves the process: logs, errors and command lines. Pure. */

/** The text after a signed token, even if the token, the "#" or the secret is damaged. */
const AFTER_TOKEN = /(?<![0-9a-f])([0-9a-f]{40,48}(?:\/*(?:#|%23)|\S{0,5}?(?=[0-9a-f]{49})))\w{16,}/gi;
/** Any long fragment, or more hex digits than a token has, unless they name a folder, as Docker's volumes do. */
const ALONE = /(?<=#|%23)\w{16,}|(?<![0-9a-f])[0-9a-f]{49,}(?![0-9a-f/])/gi;
/** `--user` can be `NAME:PASSWORD`. */
const LOGIN_FLAG = /^--?(?:user|[\w-]*password)$/;

/** For text that may contain hashes or a cluster's keys. It leaves a secret without its token alone. */
export function hideUrlSecrets(text: string): string {
  return text.replaceAll(AFTER_TOKEN, "$1SECRET");
}

/** For text that quotes arguments, where a secret may stand in the wrong place. */
export function hideSecrets(text: string): string {
  return hideUrlSecrets(text).replaceAll(ALONE, "SECRET");
}

/** Hides secrets in a command line, and also the value of each flag that can hold a password. */
export function hideArguments(argv: readonly string[]): string[] {
  return argv.map((word, at) => {
    if (LOGIN_FLAG.test(argv[at - 1] ?? "")) return "SECRET";
    const [name = ""] = word.split("=");
    return name !== word && LOGIN_FLAG.test(name) ? `${name}=SECRET` : hideSecrets(word);
  });
}

/** Whether the text contains a signed token with something after "#". */
export function hasJoinSecret(text: string): boolean {
  return /[0-9a-f]{48}\/*(?:#|%23)/.test(text);
}
