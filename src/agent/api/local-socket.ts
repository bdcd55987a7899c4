/** The Unix socket through which root reaches the agent on its own machine, even if the certificates have expired. */
import { closeSync, openSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { agentFolder } from "../member/agent-folder.ts";

/** `sun_path` has 108 bytes on Linux and 104 on macOS, including the final zero. */
const PATH_BYTES_MAX = 103;

export function getSocketPath(dataDir: string): string {
  return join(agentFolder(dataDir), "agent.sock");
}

export interface ShortPath {
  readonly path: string;
  /** Call it once, after which the path is invalid. */
  readonly release: () => void;
}

/** Returns a name for the socket that the kernel accepts, however deep its folder lies. @throws Error */
export function shortenSocketPath(path: string): ShortPath {
  if (Buffer.byteLength(path) <= PATH_BYTES_MAX) return { path, release: () => undefined };
  if (process.platform !== "linux") throw new Error(`the path is longer than ${PATH_BYTES_MAX} bytes`);
  const folder = openSync(dirname(path), "r");
  return { path: `/proc/self/fd/${folder}/${basename(path)}`, release: () => closeSync(folder) };
}
