/** What the system has against a file, in Go's words, which etcdctl prints: `open x.db: no such file or directory`. */
import { messageOf } from "../../lib/errors.ts";

export function systemErrorText(error: unknown): string {
  // Node's: `ENOENT: no such file or directory, open 'x.db'`.
  return messageOf(error).replace(/^E[A-Z]+: (.*), (\w+) '(.*)'$/s, "$2 $3: $1");
}
