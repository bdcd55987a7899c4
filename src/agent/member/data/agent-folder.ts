/** The folder of the agent's own files. It stays in place when the member's data is moved aside. */
import { resolve } from "node:path";

/** Returns the absolute path. Create the folder with `makeDirectory`, which gives it mode 0700. */
export function getAgentFolder(dataDir: string): string {
  return resolve(dataDir, "agent");
}

/** Returns the file that a running agent keeps open and locked. */
export function getAgentLockPath(dataDir: string): string {
  return resolve(getAgentFolder(dataDir), "lock");
}
