/** A place for backups: a set of named files. Slashes in a name put the file in a folder. */
import { readdir, rm, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { getErrorCode } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { readFileChunks } from "#lib/files/read-file-chunks.ts";
import { parseTemporaryName, writeFileDurably } from "#lib/files/write-file.ts";

export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

export interface StoredFile {
  readonly name: string;
  readonly bytes: number;
}

/** Methods throw the errors of the system or of a library. `BackupStore` explains them. */
export interface Destination {
  /** Names the destination in messages. */
  readonly location: string;
  /**
   * Yields the files whose names start with `prefix`, in any order.
   * @param prefix Has no slash, or ends with one. In the first case, no folder is searched.
   */
  list(prefix: string): AsyncIterable<StoredFile>;
  /** Stores the file durably. If `content` throws or the process dies, the name does not appear. */
  put(name: string, content: Chunks): Promise<void>;
  get(name: string): AsyncIterable<Uint8Array>;
  /** Succeeds if the file is already gone. */
  remove(name: string): Promise<void>;
  /** Removes a folder with all its files. Succeeds if it is already gone. @param folder Ends with a slash. */
  removeFolder(folder: string): Promise<void>;
}

/** An unfinished file that has not grown for this long belongs to a killed process. */
const ABANDONED_MS = 3_600_000;
const BACKUP_NAME = /^(?:cluster|discovery)-.*\.(?:backup|db)$/;

/** Keeps backups in a directory, which several machines may share. */
export class DirectoryDestination implements Destination {
  readonly location: string;

  constructor(directory: string) {
    this.location = directory;
  }

  async *list(prefix: string): AsyncGenerator<StoredFile> {
    const folder = prefix.endsWith("/") ? prefix : "";
    const entries = await readdir(this.#path(folder), { withFileTypes: true }).catch(ignoreMissing);
    for (const entry of entries ?? []) {
      const name = folder + entry.name;
      if (folder !== "" && entry.isDirectory()) yield* this.list(`${name}/`);
      const stats = name.startsWith(prefix) ? await stat(this.#path(name)).catch(ignoreMissing) : undefined;
      if (stats?.isFile()) yield { name, bytes: stats.size };
    }
  }

  async put(name: string, content: Chunks): Promise<void> {
    makeDirectory(dirname(this.#path(name)));
    // An unfinished file inside a folder is removed with that folder.
    if (!name.includes("/")) await this.#removeAbandoned();
    await writeFileDurably(this.#path(name), 0o600, content);
  }

  get(name: string): AsyncIterable<Uint8Array> {
    return readFileChunks(this.#path(name));
  }

  remove(name: string): Promise<void> {
    return rm(this.#path(name), { force: true });
  }

  removeFolder(folder: string): Promise<void> {
    return rm(this.#path(folder), { recursive: true, force: true });
  }

  async #removeAbandoned(): Promise<void> {
    for (const name of await readdir(this.location)) {
      if (!BACKUP_NAME.test(parseTemporaryName(name) ?? "")) continue;
      const stats = await stat(this.#path(name)).catch(ignoreMissing);
      if (stats !== undefined && Date.now() - stats.mtimeMs > ABANDONED_MS) await this.remove(name);
    }
  }

  #path(name: string): string {
    return join(this.location, name);
  }
}

/**
 * A missing path is normal: only the first backup creates the directory, and another machine may remove a file at any
 * time.
 */
function ignoreMissing(error: unknown): undefined {
  if (getErrorCode(error) === "ENOENT") return undefined;
  throw error;
}
