/** Handles `--owner-key-file`, for the commands that get an owner key from the service. */
import { existsSync, readFileSync } from "node:fs";
import { getErrorMessage, UsageError } from "#lib/errors.ts";
import { checkFileAbsent, KEY_MODE, writeNewFile } from "#net/pki/key-files.ts";
import { printNote } from "./command.ts";

export function rejectOwnerKeyFile(file: string): never {
  throw new UsageError(`--owner-key-file ${file} exists and may hold another token's key`, {
    advice: "choose a new file",
  });
}

/**
 * Saves the owner key, and returns the exit code. A key that is not saved is printed, because the service cannot show
 * it again.
 */
export function saveOwnerKey(key: string, file: string): number {
  const shown = `owner key, shown only once: ${key}`;
  try {
    if (file === "") printNote(shown);
    // A run with an idempotency key may find the file of the previous run.
    else if (!existsSync(file) || readFileSync(file, "utf8").trim() !== key) {
      checkFileAbsent(file, "choose a new file");
      writeNewFile(file, `${key}\n`, KEY_MODE);
    }
    return 0;
  } catch (error) {
    printNote(`cannot write --owner-key-file: ${getErrorMessage(error)}; ${shown}`);
    return 1;
  }
}
