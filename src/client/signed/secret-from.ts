/** Reads a signed token's secret from `--secret-file` or `QUORATE_SECRET`. */
import { readFileSync } from "node:fs";
import { codeOf, RefusedError } from "#lib/errors.ts";
import type { Environment } from "#lib/flags/parse.ts";
import { SECRET_VARIABLE } from "#lib/flags/secret-flags.ts";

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
    return readFileSync(file, "utf8");
  } catch (cause) {
    throw new RefusedError(
      "bad_secret",
      `cannot read --secret-file ${file} (${codeOf(cause)}); it must name a file that this user can read`,
      { cause },
    );
  }
}
