/** The settings that a machine chose at its last start, so that the next start chooses the same without asking anybody. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import * as v from "valibot";
import { writeFileDurably } from "#lib/files/write-file.ts";
import { getAgentFolder } from "../data/agent-folder.ts";

const DEFAULTS_RECORD = v.object({
  name: v.string(),
  address: v.string(),
  device: v.string(),
  /** The token whose secret has issued the certificates. */
  token: v.string(),
  /** The DNS names of that token, and of the previous one while the secret is being replaced. */
  domains: v.record(v.string(), v.array(v.string())),
});

export type DefaultsRecord = v.InferOutput<typeof DEFAULTS_RECORD>;

/**
 * Reads the record. Returns undefined if the file is missing or damaged, and the name and address then come from the
 * member's data.
 */
export function readDefaultsRecord(dataDir: string): DefaultsRecord | undefined {
  try {
    return v.parse(DEFAULTS_RECORD, JSON.parse(readFileSync(getRecordPath(dataDir), "utf8")));
  } catch {
    return undefined;
  }
}

/** Writes the record durably, unless it is unchanged. @throws EnvironmentError */
export async function writeDefaultsRecord(dataDir: string, record: DefaultsRecord): Promise<void> {
  if (isDeepStrictEqual(record, readDefaultsRecord(dataDir))) return;
  await writeFileDurably(getRecordPath(dataDir), 0o600, [Buffer.from(`${JSON.stringify(record)}\n`)]);
}

function getRecordPath(dataDir: string): string {
  return join(getAgentFolder(dataDir), "defaults.json");
}
