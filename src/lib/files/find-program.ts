import { accessSync, constants, statSync } from "node:fs";
import { delimiter, resolve } from "node:path";
import { EnvironmentError } from "../errors.ts";

/** Searches PATH like a shell. @returns the absolute path, or undefined. */
export function findProgram(name: string): string | undefined {
  const folders = name.includes("/") ? [""] : (process.env["PATH"] ?? "").split(delimiter);
  return folders.map((folder) => resolve(folder, name)).find(isExecutable);
}

/**
 * Like `findProgram`, but throws if the program is not found.
 * @param otherwise What the user can do instead of installing the program. It becomes part of the advice.
 * @throws EnvironmentError program_missing
 */
export function requireProgram(name: string, otherwise: string): string {
  const path = findProgram(name);
  if (path !== undefined) return path;
  throw new EnvironmentError("program_missing", `cannot find an executable ${JSON.stringify(name)}`, {
    advice: `install it, or ${otherwise}`,
  });
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}
