/** Unix sockets in deeply nested folders. The kernel limits a socket's path to about 100 bytes. */
import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { basename, dirname } from "node:path";

/** `sun_path` has 108 bytes on Linux and 104 on macOS, including the final zero. */
const PATH_BYTES_MAX = 103;

export interface ShortPath {
  readonly path: string;
  /** Call this exactly once. A server must close first, because it removes its socket file through this path. */
  readonly release: () => void;
}

/** Whether a socket at this path cannot be used. That never happens on Linux, where `shortenSocketPath` has a way around the limit. */
export function isSocketPathTooLong(path: string): boolean {
  return process.platform !== "linux" && Buffer.byteLength(path) > PATH_BYTES_MAX;
}

/**
 * Returns a path to the socket that is short enough for the kernel, however deeply its folder is nested.
 * @throws Error
 */
export function shortenSocketPath(path: string): ShortPath {
  if (Buffer.byteLength(path) <= PATH_BYTES_MAX) return { path, release: () => undefined };
  if (isSocketPathTooLong(path)) throw new Error(`the path is longer than ${PATH_BYTES_MAX} bytes`);
  const folder = openSync(dirname(path), "r");
  return { path: `/proc/self/fd/${folder}/${basename(path)}`, release: () => closeSync(folder) };
}

/** Connects to a socket file. Later errors of the connection only close it. @throws Error */
export async function connectToSocketFile(file: string): Promise<Socket> {
  const { path, release } = shortenSocketPath(file);
  try {
    const socket = connect({ path }).on("error", () => {});
    await once(socket, "connect");
    return socket;
  } finally {
    release();
  }
}
