/** Creates the data directory of a new cluster's member from a database. Source: etcd `etcdutl/snapshot/v3_snapshot.go`. */
import { dirname, join } from "node:path";
import { encodeMemberContext } from "#etcd-api/peers/member-json.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { UsageError } from "#lib/errors.ts";
import { writeFileDurably } from "#lib/files/write-file.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { EMPTY_CONF_STATE } from "#raft/conf.ts";
import { decodeConfChangeEntry } from "#raft/conf-entry.ts";
import type { Snapshot } from "#raft/message.ts";
import { BboltReader } from "../bbolt/reader.ts";
import { layOutFile } from "../bbolt/writer.ts";
import { renderConfStateJson } from "../cluster/member-buckets.ts";
import { RaftCluster } from "../cluster/raft-cluster.ts";
import { type FoundedCluster } from "../members/founding.ts";
import { buildFoundingEntries } from "../members/founding-entries.ts";
import { SnapshotFolder } from "../snap/snapshot-folder.ts";
import { TreeStore } from "../state/v2store/tree-store.ts";
import {
  buildRestoredBuckets,
  type RestoreOptions,
  readLatestRevision,
} from "../storage/restored-database.ts";
import type { Wal } from "../wal/interfaces.ts";
import { createWal } from "../wal/wal.ts";
import { makeDataFolder } from "./data-paths.ts";

interface NewMember extends Omit<RestoreOptions, "index" | "term" | "members" | "confState" | "bumpTo"> {
  /** A bbolt file. */
  readonly path: string;
  readonly founded: FoundedCluster;
  readonly name: string;
  readonly dataDir: string;
  readonly walDir: string;
  /** Maps the snapshot's revision to the new cluster's first revision. All earlier revisions count as compacted. */
  readonly bumpTo: ((latest: number) => number) | undefined;
}

/**
 * Writes the data directory, and returns the revision of its database. The log is written last, so that an interrupted
 * restore is not mistaken for a member's data.
 */
export async function restoreMember({
  path,
  founded,
  name,
  dataDir,
  walDir,
  bumpTo: bump,
  ...changes
}: NewMember): Promise<number> {
  const snapshots = join(dataDir, "member/snap");
  for (const folder of [snapshots, dirname(walDir)]) makeDataFolder(folder);
  const entries = buildFoundingEntries(founded.members);
  const [first] = founded.members;
  const own = founded.members.find((member) => member.name === name);
  const last = entries.at(-1);
  if (first === undefined || own === undefined || last === undefined) throw new UsageError("no members");
  const { index, term } = last;
  const confState = { ...EMPTY_CONF_STATE, voters: founded.members.map(({ id }) => id) };
  const data = encodeV2Store(founded);

  const reader = BboltReader.open(path);
  let revision: number;
  try {
    const latest = readLatestRevision(reader);
    const bumpTo = bump?.(latest);
    revision = bumpTo ?? latest;
    const members = founded.members.map((member) => ({
      key: Buffer.from(formatId(member.id)),
      value: encodeMemberContext(member),
    }));
    const restoring = { ...changes, index, term, members, confState: renderConfStateJson(confState), bumpTo };
    const { chunks } = layOutFile(buildRestoredBuckets(reader, restoring));
    await writeFileDurably(join(snapshots, "db"), 0o600, chunks());
  } finally {
    reader.close();
  }

  const folder = await SnapshotFolder.open(snapshots, silentLogger);
  await folder.save({ index, term, confState, data } satisfies Snapshot);
  const founding = { entries, hardState: { term, vote: first.id, commit: index } };
  const metadata = { nodeId: own.id, clusterId: founded.id };
  const markSnapshot = (log: Wal): Promise<void> => log.mark({ index, term, confState });
  const wal = await createWal({ directory: walDir, logger: silentLogger }, metadata, founding, markSnapshot);
  await wal.close();
  return revision;
}

/** The v2 store of the new cluster: its members, and no keys. */
function encodeV2Store(founded: FoundedCluster): Uint8Array {
  const store = new TreeStore();
  const cluster = new RaftCluster(founded.id, store);
  for (const entry of buildFoundingEntries(founded.members)) {
    const change = decodeConfChangeEntry(entry);
    if (change?.version === 1) cluster.apply(change, 0n);
  }
  return store.save();
}
