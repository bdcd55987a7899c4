/** Reads `--secret-file`. */
import { readFileSync, statSync } from "node:fs";
import { codeOf, RefusedError } from "#lib/errors.ts";
import { hideSecrets } from "#lib/hide-secrets.ts";
import { isJoinUrl } from "./join-url.ts";

/** By path: what a pipe has delivered, because it does so only once. A file is read again, so that it can be corrected. */
const pipedTexts = new Map<string, string>();

/** @returns the text without surrounding white space. @throws RefusedError bad_secret */
export function readSecretFile(file: string): string {
  try {
    const text = pipedTexts.get(file) ?? readFileSync(file, "utf8").trim();
    if (!pipedTexts.has(file) && !statSync(file).isFile()) pipedTexts.set(file, text);
    return text;
  } catch (error) {
    if (isJoinUrl(file))
      throw new RefusedError("bad_secret", "--secret-file is set to a secret instead of the name of a file", {
        advice: "write the value into a file, and give that file's name",
      });
    throw new RefusedError(
      "bad_secret",
      `cannot read --secret-file ${hideSecrets(file)} (${codeOf(error)})`,
      {
        advice: "it must name a file that this user can read",
      },
    );
  }
}
