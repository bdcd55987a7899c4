/** Reads from a data directory how its member has run so far. */
import { existsSync } from "node:fs";
import { getDataPaths } from "#etcd/data-dir/data-paths.ts";
import { parseDialTarget } from "#wire/client/dial-target.ts";
import type { DataLocation } from "../data/data-location.ts";
import { describeData } from "../data/read-data.ts";
import type { InterfaceAddress } from "./choose-address.ts";
import { type DefaultsRecord, readDefaultsRecord } from "./defaults-record.ts";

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
