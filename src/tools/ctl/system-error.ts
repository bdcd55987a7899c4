/** Formats a file system error in Go's wording, as etcdctl prints it: `open x.db: no such file or directory`. */
import { messageOf } from "#lib/errors.ts";

export function systemErrorText(error: unknown): string {
  // Node's wording is `ENOENT: no such file or directory, open 'x.db'`.
  return messageOf(error).replace(/^E[A-Z]+: (.*), (\w+) '(.*)'$/s, "$2 $3: $1");
}
