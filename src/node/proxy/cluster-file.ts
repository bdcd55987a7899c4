/**
 * The file `proxy/cluster` in the data directory stores the last known peer URLs, so that a restarted proxy finds its
 * cluster. Source: etcd `server/etcdmain/etcd.go` `startProxy`.
 */

import { readFileSync } from "node:fs";
import { rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { EnvironmentError, getErrorCode, getErrorMessage } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { syncDirectory } from "#lib/files/sync-directory.ts";

const FOLDER_MODE = 0o700;
const FILE_MODE = 0o600;

export class ClusterFile {
  readonly path: string;
  readonly #folder: string;
  #saved = "";

  /** Creates the folder if needed. @throws EnvironmentError */
  constructor(folder: string) {
    this.#folder = folder;
    this.path = join(folder, "cluster");
    try {
      makeDirectory(folder, FOLDER_MODE);
    } catch (error) {
      throw environmentError(`cannot create the directory ${folder}`, error);
    }
  }

  /**
   * Returns the stored peer URLs, or undefined if the file does not exist.
   * @throws EnvironmentError if it is unreadable or has no URLs.
   */
  read(): readonly string[] | undefined {
    try {
      const text = readFileSync(this.path, "utf8");
      this.#saved = text;
      const { PeerURLs: urls } = JSON.parse(text) as { readonly PeerURLs?: unknown };
      if (!Array.isArray(urls) || urls.length === 0 || urls.some((url) => typeof url !== "string")) {
        throw new Error("it lists no peer URLs");
      }
      return urls as string[];
    } catch (error) {
      if (getErrorCode(error) === "ENOENT") return undefined;
      throw environmentError(
        `cannot use ${this.path}: remove it so that the proxy uses its flags to find the cluster`,
        error,
      );
    }
  }

  /** Replaces the file atomically. @throws EnvironmentError */
  async write(peerUrls: readonly string[]): Promise<void> {
    const text = JSON.stringify({ PeerURLs: peerUrls });
    if (text === this.#saved) return;
    const draft = `${this.path}.bak`;
    try {
      await writeFile(draft, text, { mode: FILE_MODE, flush: true });
      await rename(draft, this.path);
      await syncDirectory(this.#folder);
    } catch (error) {
      throw environmentError(`cannot write ${this.path}`, error);
    }
    this.#saved = text;
  }
}

function environmentError(what: string, cause: unknown): EnvironmentError {
  const reason = getErrorMessage(cause);
  return new EnvironmentError("proxy_cluster_file", `${what} (${reason})`, { cause });
}
