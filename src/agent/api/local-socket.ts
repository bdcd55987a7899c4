/** The Unix socket through which root reaches the agent on its own machine, even if the certificates have expired. */
import { join } from "node:path";
import { getAgentFolder } from "../member/data/agent-folder.ts";

export function getSocketPath(dataDir: string): string {
  return join(getAgentFolder(dataDir), "agent.sock");
}
