/**
 * `proxy/cluster` in the data directory: the members' peer URLs as the proxy saw them last, by which it finds them again
 * when it starts. Source: etcd `server/etcdmain/etcd.go` `startProxy`.
 */
import { readFileSync } from "node:fs";
import { open, rename } from "node:fs/promises";
import { join } from "node:path";
import { codeOf, EnvironmentError, messageOf } from "../../lib/errors.ts";
import { makeDirectory } from "../../lib/make-directory.ts";
import { syncDirectory } from "../../lib/sync-directory.ts";

const FOLDER_MODE = 0o700;
const FILE_MODE = 0o600;

export class ClusterFile {
  readonly path: string;
  readonly #folder: string;
  #kept = "";

  /** @param folder Made if it is not there. @throws EnvironmentError when it cannot be. */
  constructor(folder: string) {
    this.#folder = folder;
    this.path = join(folder, "cluster");
    try {
      makeDirectory(folder, FOLDER_MODE);
    } catch (error) {
      throw environmentError(`cannot make the folder ${folder}`, error);
    }
  }

  /** @returns undefined when there is none yet. @throws EnvironmentError when it cannot be read, or holds no URLs. */
  read(): readonly string[] | undefined {
    try {
      const text = readFileSync(this.path, "utf8");
      this.#kept = text;
      const { PeerURLs: urls } = JSON.parse(text) as { readonly PeerURLs?: unknown };
      if (!Array.isArray(urls) || urls.length === 0 || urls.some((url) => typeof url !== "string")) {
        throw new Error("it names no peer URLs");
      }
      return urls as string[];
    } catch (error) {
      if (codeOf(error) === "ENOENT") return undefined;
      throw environmentError(
        `cannot use ${this.path}: remove it, and the proxy finds its cluster by its flags again`,
        error,
      );
    }
  }

  /** Replaces what it holds, whole or not at all. @throws EnvironmentError when it cannot be written. */
  async write(peerUrls: readonly string[]): Promise<void> {
    const text = JSON.stringify({ PeerURLs: peerUrls });
    if (text === this.#kept) return;
    const draft = `${this.path}.bak`;
    try {
      const handle = await open(draft, "w", FILE_MODE);
      try {
        await handle.writeFile(text);
        await handle.sync();
      } finally {
        await handle.close();
      }
      await rename(draft, this.path);
      await syncDirectory(this.#folder);
    } catch (error) {
      throw environmentError(`cannot write ${this.path}`, error);
    }
    this.#kept = text;
  }
}

function environmentError(what: string, cause: unknown): EnvironmentError {
  const reason = messageOf(cause);
  return new EnvironmentError("proxy_cluster_file", `${what} (${reason})`, { cause });
}
