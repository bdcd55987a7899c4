import { existsSync, mkdirSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { getErrorCode } from "../errors.ts";
import { syncPath } from "./sync-directory.ts";

/**
 * Durably creates a directory and its missing parents, by default accessible only to their owner. Node's `recursive`
 * option is not used, because it never returns if creating a directory in an existing parent fails with ENOENT, as it
 * does in `/proc`.
 */
export function makeDirectory(path: string, mode = 0o700): void {
  const parent = dirname(path);
  if (parent !== path && !existsSync(parent)) makeDirectory(parent, mode);
  try {
    mkdirSync(path, { mode });
  } catch (error) {
    if (!existsSync(path) || !statSync(path).isDirectory()) throw error;
    return;
  }
  try {
    // A synced file is only as durable as the entries that lead to it.
    syncPath(parent);
  } catch (error) {
    // A parent may be writable without being readable, and some systems cannot sync a directory.
    if (!["EACCES", "EINVAL", "EPERM"].includes(getErrorCode(error))) throw error;
  }
}
