/** Writes a log to a small disk until it is full, and prints the outcome as JSON. */
import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { SnapshotFolder } from "#etcd-core/snap/snapshot-folder.ts";
import { readContents } from "#etcd-core/wal/contents.ts";
import { createWal } from "#etcd-core/wal/wal.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";

const disk = process.argv[2] ?? "";
const directory = join(disk, "wal");
const describeError = (error: unknown): unknown =>
  error instanceof EnvironmentError ? [error.code, error.message] : error;

const wal = await createWal({ directory, logger: silentLogger }, { nodeId: 1n, clusterId: 2n });
let acknowledged = 0;
let failure: unknown;
while (failure === undefined) {
  const entry = { type: 0, term: 1, index: acknowledged + 1, data: new Uint8Array(30_000).fill(7) } as const;
  try {
    await wal.append([{ entries: [entry], hardState: { term: 1, vote: 1n, commit: acknowledged } }], true);
    acknowledged += 1;
  } catch (error) {
    failure = describeError(error);
  }
}
await wal.close();

const snap = join(disk, "snap");
mkdirSync(snap);
const folder = await SnapshotFolder.open(snap, silentLogger);
const confState = { voters: [1n], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
const data = new Uint8Array(1_000_000).fill(7);
const snapshot = await folder.save({ index: 1, term: 1, confState, data }).catch(describeError);

const { entries } = readContents(directory, { index: 0, term: 0 }).contents;
const left = readdirSync(snap);
process.stdout.write(`${JSON.stringify({ acknowledged, failure, snapshot, left, read: entries.length })}\n`);
