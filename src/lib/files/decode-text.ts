/** Decodes a file that a person has saved with an editor. */
import { EnvironmentError, getErrorMessage } from "../errors.ts";

/**
 * Decodes UTF-8, and drops a byte order mark.
 * @throws EnvironmentError file_unreadable for any other encoding.
 */
export function decodeText(path: string, content: Uint8Array): string {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(content);
  } catch (cause) {
    throw new EnvironmentError("file_unreadable", `cannot read ${path}: ${getErrorMessage(cause)}`, {
      advice: "save it as UTF-8, and not as UTF-16 or in a Windows code page",
      cause,
    });
  }
}
