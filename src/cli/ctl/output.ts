/** Writes to standard output and preserves bytes that are not UTF-8 (see `raw-text.ts`). */
import { encodeRawText } from "#lib/bytes/raw-text.ts";

export function write(printed: string | Uint8Array): void {
  process.stdout.write(typeof printed === "string" ? encodeRawText(printed) : printed);
}
