/** Copies a member's snapshot to a local file, so that a slow destination does not hold the member's read transaction open. */
import { statfsSync } from "node:fs";
import { dirname } from "node:path";
import { setImmediate } from "node:timers/promises";
import { BboltReader } from "#etcd/bbolt/reader.ts";
import { writeFileDurably } from "#lib/files/write-file.ts";
import { humanBytes } from "#lib/go/human-bytes.ts";
import { StepMeter } from "#lib/limits/steps.ts";
import { decodeRevisionKey } from "#node/storage/revision-key.ts";
import { checkSnapshotHash } from "#node/storage/snapshot-file.ts";
import type { MemberConnection } from "#wire/etcd/member-connection.ts";
import { Maintenance } from "#wire/proto/gen/rpc.ts";

/** The space that remains for the member's next log segments, of 64 MB each. */
const RESERVE_BYTES = 256_000_000;

/**
 * Saves the snapshot, checks its hash, and reads all its keys.
 * @param copies How many times the snapshot must fit on the file's disk.
 * @returns the revision of its newest key, which compaction may have left below the member's.
 */
export async function saveSnapshot(
  member: MemberConnection,
  file: string,
  copies: number,
  signal: AbortSignal,
): Promise<number> {
  await writeFileDurably(file, 0o600, receive(member, dirname(file), copies, signal));
  await checkSnapshotHash(file);
  const [reader, meter] = [BboltReader.open(file), new StepMeter()];
  try {
    let newest: Uint8Array | undefined;
    for (const bucket of reader.bucketNames())
      for (const { key, value } of reader.items(bucket)) {
        if (bucket === "key") newest = key;
        // A node serves its clients in this process.
        if (meter.ends(value.length)) await setImmediate(undefined, { signal });
      }
    return newest === undefined ? 0 : decodeRevisionKey(newest).main;
  } finally {
    reader.close();
  }
}

async function* receive(member: MemberConnection, folder: string, copies: number, signal: AbortSignal) {
  const { bavail, bsize } = statfsSync(folder);
  const stream = await member.stream(Maintenance.Snapshot, signal);
  stream.write({});
  stream.end();
  for await (const { blob, remainingBytes } of stream) {
    const needed = copies * (blob.length + remainingBytes) + RESERVE_BYTES;
    if (needed > bavail * bsize)
      throw new Error(
        `the member's disk needs ${humanBytes(needed)} free, but has ${humanBytes(bavail * bsize)}`,
      );
    yield blob;
  }
}
