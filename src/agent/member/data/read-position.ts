/** Reads how far a member's v3 database has come. The member may run, as long as it applies nothing. */
import { join } from "node:path";
import { hasBboltData, readBbolt } from "#etcd/bbolt/reader.ts";
import { bytesOfLatin1 } from "#lib/bytes/latin1.ts";
import { EnvironmentError, messageOf } from "#lib/errors.ts";
import { consistentIndexOf } from "#node/storage/consistent-index.ts";
import { generationPath, newestGeneration } from "#node/storage/generations.ts";
import { latestRevision } from "#node/storage/restored-database.ts";
import { decodeRevisionKey, SCHEDULED_COMPACTION } from "#node/storage/revision-key.ts";
import { type FileContents, readSqlite } from "#node/storage/sqlite-file.ts";
import { AlarmType, encodeAlarmMember } from "#wire/proto/gen/rpc.ts";

export interface Position {
  /** The last applied log entry. */
  readonly index: number;
  readonly revision: number;
}

/**
 * @param folder `member/snap`. If it has both etcd's database and a node's, the newer one counts.
 * @param memberId In hex. A CORRUPT alarm for this member counts as damage.
 * @param known An earlier result, which saves a scan of etcd's file.
 * @throws EnvironmentError backend_damaged
 */
export function readPosition(
  folder: string,
  memberId: string,
  known?: Position,
): Position & { readonly isBbolt: boolean } {
  const path = join(folder, "db");
  let newest = { index: 0, revision: 0, isBbolt: false };
  const offer = (database: Pick<FileContents, "get">, isBbolt: boolean, latest: () => number): void => {
    const index = consistentIndexOf(database);
    if (index <= newest.index) return;
    const alarm = encodeAlarmMember({ memberId: BigInt(`0x${memberId}`), alarm: AlarmType.corrupt });
    if (database.get("alarm", alarm) !== undefined)
      throw new Error("the cluster has raised a CORRUPT alarm for it");
    // A compaction can remove the last revision, if that was a deletion.
    const compacted = database.get("meta", bytesOfLatin1(SCHEDULED_COMPACTION));
    const revision = index === known?.index ? known.revision : latest();
    newest = {
      index,
      revision: Math.max(1, revision, compacted ? decodeRevisionKey(compacted).main : 0),
      isBbolt,
    };
  };
  try {
    const generation = newestGeneration(folder);
    if (generation > 0)
      readSqlite(generationPath(folder, generation), (file) =>
        offer(file, false, () => file.last()?.main ?? 0),
      );
    if (hasBboltData(path)) readBbolt(path, (file) => offer(file, true, () => latestRevision(file)));
    return newest;
  } catch (cause) {
    throw new EnvironmentError(
      "backend_damaged",
      `cannot use the database in ${folder}: ${messageOf(cause)}`,
      { cause },
    );
  }
}
