/**
 * The file `proxy/cluster` in the data directory stores the cluster's ID and its last known members, so that a
 * restarted proxy finds the same cluster. etcd's proxy only stores the URLs, and ignores the other fields. Source: etcd
 * `server/etcdmain/etcd.go` `startProxy`.
 */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import * as v from "valibot";
import type { MemberNames } from "#etcd-api/peers/choose-cluster.ts";
import { formatId, toNumericId } from "#etcd-api/proto/member-id.ts";
import { EnvironmentError, getErrorCode, getErrorMessage } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { replaceFile } from "#lib/files/write-file.ts";

const FOLDER_MODE = 0o700;
const FILE_MODE = 0o600;

export interface KnownCluster {
  /** Absent until the proxy has chosen a cluster, unless its token names one. */
  readonly clusterId?: bigint | undefined;
  readonly peerUrls: readonly string[];
  /** How many voters the cluster had at the last refresh. */
  readonly voters?: number | undefined;
  /** The members' names at the last refresh. */
  readonly names?: MemberNames | undefined;
  /** See `Survey`. It is not saved, because the file is only written once the proxy has chosen. */
  readonly foundersId?: bigint | undefined;
  /** See `Survey`. It is not saved either. */
  readonly isFirstStart?: boolean | undefined;
  /** See `ClusterSource`. */
  readonly origin?: string | undefined;
}

const CONTENT = v.object({
  PeerURLs: v.pipe(v.array(v.string()), v.nonEmpty()),
  ClusterID: v.optional(v.pipe(v.string(), v.regex(/^[\da-f]{1,16}$/), v.transform(toNumericId))),
  Voters: v.optional(v.number()),
  Names: v.optional(
    v.pipe(
      v.record(v.string(), v.string()),
      v.transform((names) => new Map(Object.entries(names))),
    ),
  ),
  Origin: v.optional(v.string()),
});

export class ClusterFile {
  readonly path: string;
  readonly #folder: string;
  #saved = "";

  constructor(folder: string) {
    this.#folder = folder;
    this.path = join(folder, "cluster");
  }

  /** Whether the file has been read or written. */
  get exists(): boolean {
    return this.#saved !== "";
  }

  /** Creates the folder, which marks the data directory as a proxy's. @throws EnvironmentError */
  createFolder(): void {
    try {
      makeDirectory(this.#folder, FOLDER_MODE);
    } catch (error) {
      throw environmentError(`cannot create the directory ${this.#folder}`, error);
    }
  }

  /**
   * Returns undefined if the file does not exist.
   * @throws EnvironmentError if it is unreadable or has no URLs.
   */
  read(): KnownCluster | undefined {
    try {
      const text = readFileSync(this.path, "utf8");
      this.#saved = text;
      const { success, output } = v.safeParse(CONTENT, JSON.parse(text));
      if (!success) throw new Error("it lists no peer URLs, or has an invalid cluster ID");
      const {
        ClusterID: clusterId,
        PeerURLs: peerUrls,
        Voters: voters,
        Names: names,
        Origin: origin,
      } = output;
      return { clusterId, peerUrls, voters: voters ?? peerUrls.length, names, origin };
    } catch (error) {
      if (getErrorCode(error) === "ENOENT") return undefined;
      throw environmentError(
        `cannot use ${this.path}: remove it so that the proxy uses its flags to find the cluster`,
        error,
      );
    }
  }

  /** Replaces the file atomically. @throws EnvironmentError */
  async write({ clusterId, peerUrls, voters, names, origin }: KnownCluster): Promise<void> {
    const ClusterID = clusterId === undefined ? undefined : formatId(clusterId);
    const Names = names && Object.fromEntries(names);
    const text = JSON.stringify({ PeerURLs: peerUrls, ClusterID, Voters: voters, Names, Origin: origin });
    if (text === this.#saved) return;
    try {
      await replaceFile(this.path, (file) => file.writeFile(text), {
        mode: FILE_MODE,
        temporary: `${this.path}.bak`,
      });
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
