/** An agent's record of its port, for its next start and for the commands that run on its machine. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import * as v from "valibot";
import { writeFileDurably } from "#lib/files/write-file.ts";
import { agentFolder } from "../member/agent-folder.ts";
import type { PeerFiles } from "./port-tls.ts";
import { PORT, type Schema } from "./schemas.ts";

export interface PortRecord {
  readonly token: string;
  /** The port that the agent chose because the default was in use. */
  readonly chosenPort?: number | undefined;
  /** Undefined if the cluster has no peer CA. */
  readonly peerFiles?: PeerFiles | undefined;
}

const PORT_RECORD: Schema<PortRecord> = v.object({
  token: v.string(),
  chosenPort: v.optional(PORT),
  peerFiles: v.optional(
    v.object({
      certFile: v.string(),
      keyFile: v.string(),
      caFile: v.optional(v.string()),
      crlFile: v.optional(v.string()),
    }),
  ),
});

/** @returns undefined if the file is missing, unreadable or damaged, because everything also works without it. */
export function readPortRecord(dataDir: string): PortRecord | undefined {
  try {
    return v.parse(PORT_RECORD, JSON.parse(readFileSync(getRecordPath(dataDir), "utf8")));
  } catch {
    return undefined;
  }
}

/** Leaves the disk alone if nothing has changed. @throws EnvironmentError */
export async function writePortRecord(dataDir: string, record: PortRecord): Promise<void> {
  const text = JSON.stringify(record);
  if (text === JSON.stringify(readPortRecord(dataDir))) return;
  await writeFileDurably(getRecordPath(dataDir), 0o600, [Buffer.from(`${text}\n`)]);
}

function getRecordPath(dataDir: string): string {
  return join(agentFolder(dataDir), "port.json");
}
