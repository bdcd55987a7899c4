/** Data directories in etcd's format, with a log that a test writes entry by entry. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { MachineDisk, type MachineDiskOptions } from "#agent/system/real-disk.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { InternalRaftRequestSchema } from "#etcd-api/proto/gen/raft_internal_pb.ts";
import { getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { foundCluster } from "#etcd-core/members/founding.ts";
import { buildFoundingEntries } from "#etcd-core/members/founding-entries.ts";
import type { Wal } from "#etcd-core/wal/interfaces.ts";
import { createWal } from "#etcd-core/wal/wal.ts";
import { must } from "#lib/assert.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { type Entry, EntryType } from "#raft/message.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { openV3 } from "#test/support/v3-state.ts";
import { applyEntry, type Request, takeSnapshot } from "#test/unit/etcd-core/state/support/v3-model.ts";

const PEER_URLS = ["http://localhost:2380"];
export const KEY = new TokenKey();
export const OLD_CLUSTER = foundCluster(new Map([["default", PEER_URLS]]), "old");
export const OLD_MEMBER = must(OLD_CLUSTER.members[0], () => "the cluster has no member");
export const NEW_CLUSTER = foundCluster(new Map([["default", PEER_URLS]]), "new");
export const RUNNING: AbortSignal = new AbortController().signal;

export function openDisk(options: Partial<MachineDiskOptions> & { readonly dataDir: string }): MachineDisk {
  const defaults = { walDir: "", peerUrls: PEER_URLS, token: KEY.token, backupTo: "" };
  return new MachineDisk({ ...defaults, openKey: () => KEY, logger: silentLogger, ...options });
}

type Proposal = Request | Pick<Entry, "type" | "data">;

export function toEntries(term: number, firstIndex: number, proposals: readonly Proposal[]): Entry[] {
  return proposals.map((proposal, at) => ({
    ...("data" in proposal
      ? proposal
      : { type: EntryType.normal, data: encodeMessage(InternalRaftRequestSchema, proposal) }),
    term,
    index: firstIndex + at,
  }));
}

/** Returns a bbolt file that has applied the founding entry, and then the requests. */
export function createDatabase(requests: readonly Request[]): Promise<Uint8Array> {
  const machine = openV3();
  for (const [at, request] of [{}, ...requests].entries()) applyEntry(machine, request, at + 1);
  return takeSnapshot(machine);
}

export interface History {
  /** These follow the founding entry in term 2. They are committed, and in the database. */
  readonly applied?: readonly Request[];
  /** These are only in the log, and not committed. */
  readonly pending?: readonly Proposal[];
  readonly writeMore?: (wal: Wal) => Promise<void>;
  readonly walDir?: string;
}

export async function storeMember({ applied = [], pending = [], writeMore, walDir = "" }: History) {
  const location = { dataDir: createTemporaryFolder(), walDir };
  const { wal: directory, snapshots } = getDataPaths(location);
  const db = join(snapshots, "db");
  makeDirectory(snapshots);
  writeFileSync(db, await createDatabase(applied));
  const entries = [
    ...buildFoundingEntries(OLD_CLUSTER.members),
    ...toEntries(2, 2, [...applied, ...pending]),
  ];
  const wal = await createWal(
    { directory, logger: silentLogger, unsafeNoFsync: true, segmentBytes: 8192 },
    { nodeId: OLD_MEMBER.id, clusterId: OLD_CLUSTER.id },
    { entries, hardState: { term: 2, vote: 0n, commit: 1 + applied.length } },
  );
  await writeMore?.(wal);
  await wal.close();
  const segment = join(directory, "0000000000000000-0000000000000000.wal");
  return { location, db, snapshots, directory, segment };
}
