/** Removes the secrets of join URLs from text that leaves the process: logs, errors and command lines. Pure. */

/** The secret after a join URL's scheme, even if it is damaged or cut off. */
const AFTER_SCHEME = /(quorate(?:\+\w+)?:\/\/)(?:[^\s@"]{1,200}(?=@)|[0-9a-f]{8}\w*)/gi;
/** A secret whose scheme is wrong or cut off. */
const BEFORE_HOST = /(?:(?<!\w)\w{49,}|(?<![0-9a-f])[0-9a-f]{16,})(?=@|%40)/gi;
/** More hex digits than a token has, unless they name a folder, as Docker's volumes do. */
const ALONE = /(?<![0-9a-f])[0-9a-f]{49,}(?![0-9a-f/])/gi;
/** Next to a join URL, such digits are more likely a secret that was pasted twice than a folder. */
const BESIDE_URL = /[0-9a-f]{49,}/gi;
/** `--user` can be `NAME:PASSWORD`. */
const LOGIN_FLAG = /^--?(?:user|[\w-]*password)$/;

/** For text that may contain hashes or a cluster's keys. It leaves a secret outside a URL alone. */
export function hideUrlSecrets(text: string): string {
  return text.replaceAll(AFTER_SCHEME, "$1SECRET").replaceAll(BEFORE_HOST, "SECRET");
}

/** For text that quotes arguments, where a secret may stand in the wrong place. */
export function hideSecrets(text: string): string {
  return hideUrlSecrets(text).replaceAll(hasJoinSecret(text) ? BESIDE_URL : ALONE, "SECRET");
}

/** Hides secrets in a command line, and also the value of each flag that can hold a password. */
export function hideArguments(argv: readonly string[]): string[] {
  return argv.map((word, at) => {
    if (LOGIN_FLAG.test(argv[at - 1] ?? "")) return "SECRET";
    const [name = ""] = word.split("=");
    return name !== word && LOGIN_FLAG.test(name) ? `${name}=SECRET` : hideSecrets(word);
  });
}

/** Whether the text contains a join URL, of which either the scheme or the secret may be damaged. */
export function hasJoinSecret(text: string): boolean {
  // Hex digits after "://USER:" are the password of an ordinary URL, such as a proxy's.
  return /quorate(?:\+\w+)?:\/\/|(?<!\w|:\/\/[^\s/:]*:)(?=\w{0,40}[0-9a-f]{24})\w{49,}(?:@|%40)/i.test(text);
}
