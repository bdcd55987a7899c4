/** An agent's record of its port, for its next start and for the commands that run on its machine. */

import { join, resolve } from "node:path";
import * as v from "valibot";
import type { MemberCredentials } from "#etcd-api/client/member-credentials.ts";
import { getAgentFolder } from "#etcd-core/data-dir/data-paths.ts";
import { type Owner, readForeignFile } from "#lib/files/foreign-files.ts";
import { writeFileDurably } from "#lib/files/write-file.ts";
import type { InferReadonly } from "#lib/schema.ts";
import { PORT } from "../rules/schemas.ts";

const PORT_RECORD = v.object({
  token: v.string(),
  /** Set while the secret is being replaced. */
  previousToken: v.optional(v.string()),
  /** The port that the agent chose because the default was in use. */
  chosenPort: v.optional(PORT),
  /** Undefined if the cluster has no peer CA. */
  peerFiles: v.optional(
    v.object({
      certFile: v.string(),
      keyFile: v.string(),
      caFile: v.optional(v.string()),
      crlFile: v.optional(v.string()),
    }),
  ),
  /**
   * The files with which the agent calls the members' client URLs. Undefined if it derives those certificates from the
   * secret.
   */
  clientFiles: v.optional(
    v.object({ cacert: v.string(), cert: v.string(), key: v.string(), insecureSkipTlsVerify: v.boolean() }),
  ),
});
export type PortRecord = InferReadonly<typeof PORT_RECORD>;

/** Makes the paths absolute, and leaves out the password. */
export function toClientFiles({
  cacert,
  cert,
  key,
  insecureSkipTlsVerify,
}: MemberCredentials): PortRecord["clientFiles"] {
  return {
    cacert: cacert && resolve(cacert),
    cert: cert && resolve(cert),
    key: key && resolve(key),
    insecureSkipTlsVerify,
  };
}

/**
 * Reads the record. Returns undefined if the file is missing, unreadable or damaged, because everything also works
 * without it.
 */
export function readPortRecord(dataDir: string): PortRecord | undefined {
  return readOwnedPortRecord(dataDir)?.record;
}

/** Like `readPortRecord`, but also says who wrote the file. Root must not believe more of it than that user could do. */
export function readOwnedPortRecord(dataDir: string): { record: PortRecord; owner: Owner } | undefined {
  try {
    const { content, ...owner } = readForeignFile(getRecordPath(dataDir));
    return { record: v.parse(PORT_RECORD, JSON.parse(content.toString())), owner };
  } catch {
    return undefined;
  }
}

/** Writes the record durably, unless it is unchanged. @throws EnvironmentError */
export async function writePortRecord(dataDir: string, record: PortRecord): Promise<void> {
  const text = JSON.stringify(record);
  if (text === JSON.stringify(readPortRecord(dataDir))) return;
  await writeFileDurably(getRecordPath(dataDir), 0o600, [Buffer.from(`${text}\n`)]);
}

function getRecordPath(dataDir: string): string {
  return join(getAgentFolder(dataDir), "port.json");
}

/** The Unix socket through which root reaches the agent on its own machine, even if the certificates have expired. */
export function getSocketPath(dataDir: string): string {
  return join(getAgentFolder(dataDir), "agent.sock");
}
