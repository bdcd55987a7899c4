/** The files that a configuration refers to: those of this machine, or a stand-in for the packaged unit. */
import { globSync, readFileSync, statSync } from "node:fs";
import { matchesGlob } from "node:path";
import { EnvironmentError, getErrorMessage } from "#lib/errors.ts";

export interface FileTree {
  /** Returns a file's text, or undefined if it does not exist. @throws EnvironmentError file_unreadable */
  read(path: string): string | undefined;
  /** Returns the matching paths in sorted order. */
  glob(pattern: string): readonly string[];
}

/** Larger files are rejected, because they are probably a database or a log that was named by mistake. */
const FILE_BYTES_MAX = 1024 * 1024;

export const localFiles: FileTree = {
  read(path) {
    try {
      const stats = statSync(path, { throwIfNoEntry: false });
      if (stats === undefined) return undefined;
      if (stats.size > FILE_BYTES_MAX) throw new Error("it is too large for a configuration file");
      return readFileSync(path, "utf8");
    } catch (cause) {
      throw new EnvironmentError("file_unreadable", `cannot read ${path}: ${getErrorMessage(cause)}`, {
        cause,
      });
    }
  },
  glob: (pattern) => globSync(pattern).toSorted(),
};

export function createFileTree(files: ReadonlyMap<string, string>): FileTree {
  return {
    read: (path) => files.get(path),
    glob: (pattern) => [...files.keys()].filter((path) => matchesGlob(path, pattern)).toSorted(),
  };
}
