/**
 * A member's real data directory, written in the same order as the engine does, but without Raft or a network. It
 * keeps a model of what it has acknowledged.
 */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import { InternalRaftRequestSchema } from "#etcd-api/proto/gen/raft_internal_pb.ts";
import { getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { hasMemberData } from "#etcd-core/data-dir/has-member-data.ts";
import { foundCluster } from "#etcd-core/members/founding.ts";
import { TreeStore } from "#etcd-core/state/v2store/tree-store.ts";
import type { V3Machine } from "#etcd-core/state/v3-machine.ts";
import { importBbolt } from "#etcd-core/storage/import-bbolt.ts";
import { openWal } from "#etcd-core/wal/wal.ts";
import { must } from "#lib/assert.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { type MemberData, openData } from "#node/member/data/open-data.ts";
import { saveReceived } from "#node/member/start.ts";
import { WriteQueue } from "#node/member/write-queue.ts";
import type { DatabaseFormat } from "#node/peer/snapshot-format.ts";
import type { DiskWrite } from "#node/replica/effects.ts";
import { EMPTY_CONF_STATE } from "#raft/conf.ts";
import { type Entry, EntryType, type Snapshot } from "#raft/message.ts";
import { buildNodeConfig } from "#test/support/node-config.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { copyBackend, openV3, V3_OPTIONS } from "#test/support/v3-state.ts";
import {
  applyEntry,
  type Request,
  readState,
  takeSnapshot,
  V3Model,
  type V3State,
} from "#test/unit/etcd-core/state/support/v3-model.ts";

export const CLUSTER = foundCluster(new Map([["default", ["http://localhost:2380"]]]), "crashes");
const MEMBER_ID = must(CLUSTER.members[0], () => "the cluster has no member").id;
const TERM = 2;

const ignore = (): void => {};

/** Opens a data directory as `quorate node` does, and applies the log. */
async function openMember(dataDir: string, ...flags: string[]): Promise<MemberData> {
  const config = buildNodeConfig(`--data-dir=${dataDir}`, "--unsafe-no-fsync", ...flags);
  hasMemberData(config);
  const data = await openData({
    config,
    bootstrap: () =>
      Promise.resolve({
        type: "member",
        memberId: MEMBER_ID,
        clusterId: CLUSTER.id,
        isNew: true,
        members: CLUSTER.members,
      }),
    v3: { ...V3_OPTIONS, quotaBytes: Number.POSITIVE_INFINITY },
    logger: silentLogger,
    metrics: {
      walSynced: ignore,
      walWritten: ignore,
      backendCommitted: ignore,
      snapshotMarshalled: ignore,
      snapshotSaved: ignore,
      databaseSynced: ignore,
      databaseSaved: ignore,
    },
  });
  for (const { index, type, data: bytes } of data.stored.entries) {
    if (index <= data.v3.backend.consistentIndex) continue;
    applyEntry(
      data.v3,
      type === EntryType.normal ? decodeMessage(InternalRaftRequestSchema, bytes) : {},
      index,
    );
  }
  return data;
}

async function closeMember(data: MemberData): Promise<void> {
  await data.wal.close();
  await data.close();
}

/** Starts a member, reads its state, and stops it. */
export async function readMember(dataDir: string, ...flags: string[]): Promise<V3State> {
  const data = await openMember(dataDir, ...flags);
  try {
    const { snapshot, entries } = data.stored;
    const lastIndex = entries.at(-1)?.index ?? snapshot?.index ?? 0;
    // A database that is ahead of the log would make the member skip the next entries, because it claims to have them.
    if (data.v3.backend.consistentIndex > lastIndex)
      throw new Error(
        `the database is at entry ${data.v3.backend.consistentIndex}, but the log ends at ${lastIndex}`,
      );
    return await readState(data.v3);
  } finally {
    await closeMember(data);
  }
}

async function convertToSqlite(bbolt: Uint8Array): Promise<Uint8Array> {
  const folder = createTemporaryFolder();
  writeFileSync(join(folder, "bbolt"), bbolt);
  await importBbolt(join(folder, "bbolt"), join(folder, "sqlite"));
  return readFileSync(join(folder, "sqlite"));
}

export class StoredMember {
  readonly model = new V3Model();
  machine: V3Machine;
  readonly #data: MemberData;
  readonly #queue: WriteQueue;
  #index: number;
  #acknowledged = this.model.state;
  #operation = Promise.withResolvers<V3Machine | undefined>();

  /** Founds a cluster of one member. Each write fills a segment of its log. */
  static async found(dataDir: string, { unsafeNoFsync = true } = {}): Promise<StoredMember> {
    const data = await openMember(dataDir, `--unsafe-no-fsync=${unsafeNoFsync}`);
    await data.wal.close();
    const directory = getDataPaths({ dataDir, walDir: "" }).wal;
    const options = { directory, logger: silentLogger, segmentBytes: 1, unsafeNoFsync };
    const { wal } = await openWal(options, { index: 0, term: 0 });
    return new StoredMember({ ...data, wal });
  }

  private constructor(data: MemberData) {
    this.#data = data;
    this.machine = data.v3;
    this.#index = data.v3.backend.consistentIndex;
    this.#queue = new WriteQueue(data.wal, data.snapshots, (index) => data.databases.install(index), {
      onWritten: (_write, installed) => this.#operation.resolve(installed),
      onSaved: () => this.#operation.resolve(undefined),
      onFailed: (error) => this.#operation.reject(error),
    });
  }

  /** The last acknowledged state, and the state after the write in progress. */
  get allowed(): readonly V3State[] {
    return [...new Set([this.#acknowledged, this.model.state])];
  }

  /** Logs and applies each request. The database is not committed. */
  async write(...requests: readonly Request[]): Promise<void> {
    for (const request of requests) {
      const data = encodeMessage(InternalRaftRequestSchema, request);
      this.#index += 1;
      this.model.apply(request);
      await this.#store(undefined, [{ index: this.#index, term: TERM, type: EntryType.normal, data }]);
      applyEntry(this.machine, request, this.#index);
      this.#acknowledged = this.model.state;
    }
  }

  /** Saves a snapshot, and removes all older snapshots and segments. */
  async cutLog(): Promise<void> {
    await this.#wait(() => this.#queue.saveSnapshot(this.#snapshot(), this.machine.backend.makeDurable()));
    this.#queue.release(this.#index);
    await this.#data.wal.purge(1);
    await this.#data.snapshots.purge(1);
  }

  /** Installs the snapshot of a leader that has also applied `requests`, and then run some slices of a compaction. */
  async receiveSnapshot(requests: readonly Request[], slices: number, format: DatabaseFormat): Promise<void> {
    const leader = openV3(copyBackend(this.machine.backend));
    for (const request of requests) {
      this.#index += 1;
      applyEntry(leader, request, this.#index);
      this.model.apply(request);
    }
    for (let slice = 0; slice < slices; slice += 1) leader.kv.compactSlice(1);
    const bbolt = await takeSnapshot(leader);
    const file = format === "sqlite" ? await convertToSqlite(bbolt) : bbolt;
    await saveReceived(this.#data, this.#index, ReadableStream.from([file]), format);
    const installed = await this.#store(this.#snapshot(), []);
    await this.machine.backend.close();
    this.machine = must(installed, () => "no database was installed");
    this.#acknowledged = this.model.state;
  }

  close(): Promise<void> {
    return closeMember(this.#data);
  }

  #snapshot(): Snapshot {
    const confState = { ...EMPTY_CONF_STATE, voters: [MEMBER_ID] };
    return { index: this.#index, term: TERM, confState, data: new TreeStore().save() };
  }

  #store(snapshot: DiskWrite["snapshot"], entries: readonly Entry[]): Promise<V3Machine | undefined> {
    const hardState = { term: TERM, vote: MEMBER_ID, commit: this.#index };
    return this.#wait(() =>
      this.#queue.write({ snapshot, entries, hardState, mustSync: true, responses: [] }),
    );
  }

  #wait(start: () => void): Promise<V3Machine | undefined> {
    this.#operation = Promise.withResolvers();
    start();
    return this.#operation.promise;
  }
}
