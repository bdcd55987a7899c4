/** Reads `--secret-file`. */

import { readFileSync, statSync } from "node:fs";
import { EnvironmentError, getErrorCode, RefusedError } from "#lib/errors.ts";
import { decodeText } from "#lib/files/decode-text.ts";
import { hideSecrets } from "#lib/hide-secrets.ts";
import { isJoinUrl } from "./join-url.ts";

/**
 * The text read from each pipe, by path, because a pipe can be read only once. A regular file is read again each time,
 * so that the operator can correct it.
 */
const pipedTexts = new Map<string, string>();

/** Returns the file's text without surrounding white space. @throws RefusedError bad_secret */
export function readSecretFile(file: string): string {
  try {
    const text = pipedTexts.get(file) ?? decodeText(file, readFileSync(file)).trim();
    if (!pipedTexts.has(file) && !statSync(file).isFile()) pipedTexts.set(file, text);
    return text;
  } catch (error) {
    if (error instanceof EnvironmentError)
      throw new RefusedError("bad_secret", error.problem, { advice: error.advice, cause: error });
    if (isJoinUrl(file))
      throw new RefusedError("bad_secret", "--secret-file is set to a secret instead of the name of a file", {
        advice: "write the value into a file, and give that file's name",
      });
    throw new RefusedError(
      "bad_secret",
      `cannot read --secret-file ${hideSecrets(file)} (${getErrorCode(error)})`,
      {
        advice: "it must name a file that this user can read",
      },
    );
  }
}
