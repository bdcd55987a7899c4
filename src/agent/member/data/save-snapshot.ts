/** Copies a member's snapshot to a local file, so that a slow destination does not hold the member's read transaction open. */
import { statfsSync } from "node:fs";
import { dirname } from "node:path";
import { writeFileDurably } from "#lib/files/write-file.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import type { MemberConnection } from "#wire/etcd/member-connection.ts";
import { Maintenance } from "#wire/proto/gen/rpc.ts";
import { checkSnapshot, type DatabaseScan } from "./scan-database.ts";

/**
 * The space to leave free for the member's next log segments, of 64 MB each. A larger snapshot takes longer, so the
 * reserve grows with it.
 */
const RESERVE_BYTES = { min: 64_000_000, max: 256_000_000 };

/**
 * Saves the snapshot, checks its hash, and reads all its keys.
 * @param copies How many times the snapshot must fit on the file's disk.
 */
export async function saveSnapshot(
  member: MemberConnection,
  file: string,
  copies: number,
  signal: AbortSignal,
): Promise<DatabaseScan> {
  await writeFileDurably(file, 0o600, receive(member, dirname(file), copies, signal));
  return checkSnapshot(file);
}

async function* receive(member: MemberConnection, folder: string, copies: number, signal: AbortSignal) {
  const { bavail, bsize } = statfsSync(folder);
  const stream = await member.stream(Maintenance.Snapshot, signal);
  stream.write({});
  stream.end();
  for await (const { blob, remainingBytes } of stream) {
    const bytes = blob.length + remainingBytes;
    const needed = copies * bytes + Math.min(RESERVE_BYTES.min + bytes, RESERVE_BYTES.max);
    if (needed > bavail * bsize)
      throw new Error(
        `the member's disk needs ${formatHumanBytes(needed)} free, but has ${formatHumanBytes(bavail * bsize)}`,
      );
    yield blob;
  }
}
