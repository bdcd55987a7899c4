/** Reads from a data directory how its member has run so far. */

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import * as v from "valibot";
import { type DataLocation, getAgentFolder, getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { writeFileDurably } from "#lib/files/write-file.ts";
import { parseDialTarget } from "#net/client/dial-target.ts";
import { describeData } from "../data/read-data.ts";
import type { InterfaceAddress } from "./choose-address.ts";

export interface PreviousRun {
  readonly hasData: boolean;
  readonly record: DefaultsRecord | undefined;
  /** Undefined if the machine is free to take another name. */
  readonly name: string | undefined;
  /** Undefined without data. */
  readonly address: InterfaceAddress | undefined;
  /** Whether the member has run with etcd's own defaults, which are plain text. */
  readonly isPlain: boolean;
}

/**
 * Reads the name and the address from the last start's record, or else from the member's data.
 * @throws EnvironmentError if the data is unreadable.
 */
export function readPreviousRun(location: DataLocation): PreviousRun {
  const paths = getDataPaths(location);
  const record = readDefaultsRecord(location.dataDir);
  const hasData = existsSync(paths.snapshots);
  if (record !== undefined || !hasData) {
    // Keep the recorded name if the member's folder exists. A founder creates that folder when it registers, before it
    // has any data, and must not change its name after that.
    const name = existsSync(paths.member) ? record?.name : undefined;
    return { hasData, record, name, address: hasData ? record : undefined, isPlain: false };
  }
  const data = describeData(location);
  const own = data?.members.find(({ id }) => id === data.memberId);
  const target = own && parseDialTarget(own.peerUrls[0] ?? "");
  const address = target?.host ? { address: target.host, device: "" } : undefined;
  return { hasData, record, name: own?.name || undefined, address, isPlain: target?.secure === false };
}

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
 * Reads the settings that the machine chose at its last start, so that it chooses the same without asking anybody.
 * Returns undefined if the file is missing or damaged, and the name and address then come from the member's data.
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
