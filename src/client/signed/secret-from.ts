/** Reads a signed token's secret from `--secret-file` or `QUORATE_SECRET`. */
import { readFileSync, statSync } from "node:fs";
import { codeOf, RefusedError } from "#lib/errors.ts";
import type { Environment } from "#lib/flags/parse.ts";
import { SECRET_VARIABLE } from "#lib/flags/secret-flags.ts";
import { hideSecrets } from "#lib/hide-secrets.ts";

/** By path: what a pipe has delivered, because it does so only once. A file is read again, so that it can be corrected. */
const pipedSecrets = new Map<string, string>();

/**
 * Either source may hold the whole join URL, and end with a newline.
 * @param file Overrides the variable, unless it is empty.
 * @returns the second argument of `readJoinUrl`. @throws RefusedError bad_secret
 */
export function secretFrom(file: string, environment: Environment = process.env): string | undefined {
  const text = file === "" ? environment[SECRET_VARIABLE] || undefined : read(file);
  return text?.trim().replace(/^[^#]*#/, "");
}

function read(file: string): string {
  try {
    const text = pipedSecrets.get(file) ?? readFileSync(file, "utf8");
    if (!pipedSecrets.has(file) && !statSync(file).isFile()) pipedSecrets.set(file, text);
    return text;
  } catch (cause) {
    throw new RefusedError(
      "bad_secret",
      `cannot read --secret-file ${hideSecrets(file)} (${codeOf(cause)})`,
      { advice: "it must name a file that this user can read" },
    );
  }
}
