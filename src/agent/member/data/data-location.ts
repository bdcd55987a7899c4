/** Where a machine keeps the data that it has moved aside or staged, and the agent's certificates. */

import { existsSync, readdirSync } from "node:fs";
import { dirname, join, relative, resolve, sep } from "node:path";
import { type DataLocation, getAgentFolder, getDataPaths } from "#etcd-core/data-dir/data-paths.ts";

/** Returns the names of the `aside-…` folders, the oldest first. */
export function listAside({ dataDir }: DataLocation): string[] {
  const entries = existsSync(dataDir) ? readdirSync(dataDir, { withFileTypes: true }) : [];
  return entries
    .filter((entry) => entry.isDirectory() && entry.name.startsWith("aside-"))
    .map(({ name }) => name)
    .toSorted();
}

export function locateAside(own: DataLocation, folder: string): DataLocation {
  const location = relocate(own, resolve(own.dataDir, folder), folder);
  // The data may be from a time before `--wal-dir` was set.
  return existsSync(location.walDir) ? location : { ...location, walDir: "" };
}

export function locateStaged(own: DataLocation): DataLocation {
  return relocate(own, join(getAgentFolder(own.dataDir), "staged"), "staged");
}

/**
 * Returns the location of `own` under another data directory. A separate WAL directory stays beside `--wal-dir` and
 * gets a suffix, because a rename cannot cross file systems.
 */
function relocate(own: DataLocation, dataDir: string, suffix: string): DataLocation {
  const paths = getDataPaths(own);
  const wal = resolve(paths.wal);
  const isInside = wal.startsWith(resolve(paths.member) + sep);
  return { dataDir, walDir: isInside ? join(dataDir, relative(own.dataDir, wal)) : `${wal}.${suffix}` };
}

/** Returns the folder, or its nearest parent that exists. That is on the file system where the folder will be created. */
export function findExistingFolder(folder: string): string {
  const path = resolve(folder);
  return existsSync(path) || path === dirname(path) ? path : findExistingFolder(dirname(path));
}

/** A certificate shares its file with its key, so that one rename replaces both. */
export type TlsPaths = Readonly<Record<"peerCa" | "clientCa" | "peer" | "server" | "root", string>>;

/** The files of the certificates that a machine issues for itself. */
export function getTlsPaths(folder: string): TlsPaths {
  return {
    peerCa: join(folder, "peer-ca.pem"),
    clientCa: join(folder, "client-ca.pem"),
    peer: join(folder, "peer.pem"),
    server: join(folder, "server.pem"),
    root: join(folder, "root.pem"),
  };
}
