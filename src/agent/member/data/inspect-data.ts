/** Reads all of a member's data, to find out whether a recovery can use it, and how new it is. */

import type { DataContents, StoredData } from "#agent/rules/machine-status.ts";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { AlarmMemberSchema, AlarmType } from "#etcd-api/proto/gen/rpc_pb.ts";
import type { DataLocation } from "#etcd-core/data-dir/data-paths.ts";
import { type MemberFiles, statData, statDatabase } from "#etcd-core/data-dir/member-files.ts";
import { readDatabaseFile } from "#etcd-core/storage/database-file.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { describeData } from "./read-data.ts";
import { scanDatabase } from "./scan-database.ts";

/** The inspection fails if the files have changed during this many reads in a row. */
const READS_MAX = 5;

/**
 * Inspects the data, even while the member runs. A concurrent write can make a file look damaged, so damage only counts
 * if two reads find it and no file has changed meanwhile.
 * @returns undefined if there is no data.
 * @throws EnvironmentError
 */
export function inspectData(location: DataLocation): StoredData | undefined {
  let suspected: string | undefined;
  for (let count = 0; count < READS_MAX; count += 1) {
    const { fingerprint } = statData(location);
    const data = describeData(location, readContents);
    if (data?.damage === undefined || statData(location).fingerprint === suspected) return data;
    suspected = fingerprint;
  }
  throw new EnvironmentError(
    "data_dir_in_use",
    `the data in ${location.dataDir} keeps changing while it is read`,
    {
      advice: "try again when the member is less busy",
    },
  );
}

function readContents(files: MemberFiles, memberId: bigint): DataContents {
  const { database, lastEntry } = files;
  let bytes = 0;
  for (const { data } of files.readEntries(files.appliedIndex)) bytes += data.length;
  if (database === undefined) return { lastEntry, revision: 1, bytes, writtenAt: 0, leftIds: [] };

  const { path } = database;
  const alarm = encodeMessage(AlarmMemberSchema, { memberID: memberId, alarm: AlarmType.CORRUPT });
  if (readDatabaseFile(path, (file) => file.get("alarm", alarm)) !== undefined)
    throw new EnvironmentError(
      "backend_damaged",
      `the cluster has raised a CORRUPT alarm for the database ${path}`,
    );
  const { revision, leftIds } = scanDatabase(path);
  const stats = statDatabase(files);
  return { lastEntry, revision, bytes: bytes + stats.bytes, writtenAt: stats.modifiedAt, leftIds };
}
