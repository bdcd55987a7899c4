/**
 * Guards code that a running process loads on demand. After an upgrade its files are missing or belong to another
 * version, so the work that needs them is rejected until the process is restarted.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { codeOf, EnvironmentError } from "./errors.ts";
import { PACKAGE_FOLDER } from "./package-folder.ts";

export class InstallationChangedError extends EnvironmentError {
  constructor(options?: ErrorOptions) {
    super(
      "installation_changed",
      "quorate was upgraded or removed while this process was running; restart the process",
      options,
    );
  }
}

/** Reads a file now. @returns A function that throws InstallationChangedError if the content has changed since. */
export function pinFile(file: string | URL): () => void {
  const content = readFileSync(file);
  return () => {
    try {
      if (readFileSync(file).equals(content)) return;
    } catch (cause) {
      if (codeOf(cause) === "ENOENT") throw new InstallationChangedError({ cause });
      throw cause;
    }
    throw new InstallationChangedError();
  };
}

/** package.json names our version and the exact version of each dependency. @throws InstallationChangedError */
export const checkInstallation: () => void = pinFile(join(PACKAGE_FOLDER, "package.json"));

/** Runs a dynamic import, unless it would load another version. @throws InstallationChangedError */
export async function loadLate<T>(load: () => Promise<T>): Promise<T> {
  checkInstallation();
  try {
    return await load();
  } catch (cause) {
    throw new InstallationChangedError({ cause });
  }
}
