/** Removes the secrets of join URLs from text that leaves the process: logs, errors and command lines. Pure. */

/** The secret after a join URL's scheme, even if it is damaged or cut off. */
const AFTER_SCHEME = /(quorate(?:\+\w+)?:\/\/)(?:[^\s@"]{1,200}(?=@)|[0-9a-f]{8}\w*)/gi;
/** A secret whose scheme is wrong or cut off. */
const BEFORE_HOST = /(?:(?<!\w)\w{49,}|(?<![0-9a-f])[0-9a-f]{16,})(?=@|%40)/gi;
/** The secret in a join URL of the form `SERVER/TOKEN#SECRET`, even if it is damaged or cut off. */
const AFTER_TOKEN = /(\/[0-9a-f]{48}\/?(?:#|%23))[0-9a-f]{8}\w*/gi;
/**
 * A secret on its own: a run of hex digits that is longer than a token. Folder names, such as those of Docker's
 * volumes, do not match.
 */
const ALONE = /(?<![0-9a-f])[0-9a-f]{49,}(?![0-9a-f/])/gi;
/**
 * Replaces `ALONE` in text that contains a join URL. There, such digits are more likely a secret that was pasted twice
 * than a folder name.
 */
const BESIDE_URL = /[0-9a-f]{49,}/gi;
/** An access key's secret, which does not belong in a bucket's URL, but is a likely thing to try. */
const IN_S3_URL = /(s3:\/\/[^\s/:@]{1,200}:)[^\s@]{1,200}(?=@)/gi;
/** The flags whose value can hold a password. That includes `--user`, which can be `NAME:PASSWORD`. */
const LOGIN_FLAG = /^--?(?:user|[\w-]*password)$/;

/**
 * Hides the secrets in join URLs, but not a secret that stands on its own. Use it for text that may contain hashes or
 * etcd keys, which can look like secrets.
 */
export function hideUrlSecrets(text: string): string {
  return text
    .replaceAll(AFTER_SCHEME, "$1SECRET")
    .replaceAll(AFTER_TOKEN, "$1SECRET")
    .replaceAll(BEFORE_HOST, "SECRET");
}

/**
 * Hides the secrets in join URLs, and also secrets that stand on their own. Use it for text that quotes arguments,
 * because a user may have pasted a secret in the wrong place.
 */
export function hideSecrets(text: string): string {
  return hideUrlSecrets(text)
    .replaceAll(hasJoinSecret(text) ? BESIDE_URL : ALONE, "SECRET")
    .replaceAll(IN_S3_URL, "$1SECRET");
}

/** Hides secrets in a command line, and also the value of each flag that can hold a password. */
export function hideArguments(argv: readonly string[]): string[] {
  return argv.map((word, at) => {
    if (LOGIN_FLAG.test(argv[at - 1] ?? "")) return "SECRET";
    const [name = ""] = word.split("=");
    return name !== word && LOGIN_FLAG.test(name) ? `${name}=SECRET` : hideSecrets(word);
  });
}

/** Hides the options in a flag's value if it is a connection string of rclone, such as `rclone::sftp,pass=…:`. */
export function hideRcloneOptions(value: string): string {
  return value.replace(/^(rclone:[^,=]*[,=]).*/is, "$1SECRET");
}

/** Whether the text contains a join URL, even if either its scheme or its secret is damaged. */
export function hasJoinSecret(text: string): boolean {
  if (text.search(AFTER_TOKEN) !== -1) return true;
  // Hex digits after "://USER:" are the password of an ordinary URL, such as a proxy's.
  return /quorate(?:\+\w+)?:\/\/|(?<!\w|:\/\/[^\s/:]*:)(?=\w{0,40}[0-9a-f]{24})\w{49,}(?:@|%40)/i.test(text);
}
