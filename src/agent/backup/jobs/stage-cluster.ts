/** Writes the data directory of a recovered cluster's first member. */

import type { BuildOptions } from "#agent/disk.ts";
import type { DataLocation } from "#agent/member/data/data-location.ts";
import { scanDatabase } from "#agent/member/data/scan-database.ts";
import { JOIN_LOCK_KEY, JOIN_RECORD_KEY } from "#agent/rules/membership/join-record.ts";
import { getDataPaths } from "#etcd/data-dir/data-paths.ts";
import { restoreMember } from "#etcd/data-dir/restore-member.ts";
import { compareBytes } from "#lib/bytes/bytes.ts";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import { RefusedError } from "#lib/errors.ts";
import { decodeKeyValue } from "#wire/proto/gen/kv.ts";

/**
 * These keys describe a membership change of the old cluster. If they were kept, the new cluster's machines would wait
 * for it to finish.
 */
const OBSOLETE_KEYS = [JOIN_LOCK_KEY, JOIN_RECORD_KEY].map((key) => utf8Encode(key));

/**
 * Builds the data directory from a database.
 * @param path A bbolt file.
 * @param target Must be empty. It is durable afterwards.
 * @returns the IDs of the members that had left.
 * @throws EnvironmentError, RefusedError, or a system error.
 */
export async function stageCluster(
  path: string,
  target: DataLocation,
  { cluster, revision }: Omit<BuildOptions, "source">,
): Promise<readonly string[]> {
  const source = scanDatabase(path);
  if (revision <= source.revision)
    throw new RefusedError(
      "not_recovered",
      `the new cluster would start at revision ${revision}, but its data already has revision ${source.revision}`,
      { advice: "run the command again, because each attempt starts at a higher revision" },
    );
  const { wal } = getDataPaths(target);
  await restoreMember({
    path,
    founded: cluster,
    name: cluster.members[0]?.name ?? "",
    dataDir: target.dataDir,
    walDir: wal,
    bumpTo: () => revision,
    clearsAlarms: true,
    clearsVersions: true,
    omitsRevision: isObsolete,
  });
  return source.leftIds;
}

function isObsolete(stored: Uint8Array): boolean {
  const { key } = decodeKeyValue(stored);
  return OBSOLETE_KEYS.some((each) => compareBytes(each, key) === 0);
}
