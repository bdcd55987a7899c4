/** The Unix socket through which root reaches the agent on its own machine, even if the certificates have expired. */
import { closeSync, openSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { getAgentFolder } from "../member/agent-folder.ts";

/** `sun_path` has 108 bytes on Linux and 104 on macOS, including the final zero. */
const PATH_BYTES_MAX = 103;

export function getSocketPath(dataDir: string): string {
  return join(getAgentFolder(dataDir), "agent.sock");
}

export interface ShortPath {
  readonly path: string;
  /** Call this exactly once. The path is invalid afterwards. */
  readonly release: () => void;
}

/**
 * Returns a path to the socket that is short enough for the kernel, however deeply its folder is nested.
 * @throws Error
 */
export function shortenSocketPath(path: string): ShortPath {
  if (Buffer.byteLength(path) <= PATH_BYTES_MAX) return { path, release: () => undefined };
  if (process.platform !== "linux") throw new Error(`the path is longer than ${PATH_BYTES_MAX} bytes`);
  const folder = openSync(dirname(path), "r");
  return { path: `/proc/self/fd/${folder}/${basename(path)}`, release: () => closeSync(folder) };
}
